package family

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// cuDNN prefers other plans from one shape to the next, so a convolution's workspace may be a hundred times that of a
// nearby size, or missing. No recording says what another size takes, and each leap would pass for a jump of the job.
// But PyTorch goes on to a smaller plan where a workspace is refused. So the model of such a job holds only what it
// cannot do without, and says how much room the rest needs.

// leapFactor is by how much a workspace must differ from what that of another size allows.
const leapFactor = 2

// Leaps describes the workspaces that a model leaves out. It is zero if there are none.
type Leaps struct {
	// Workspace is the largest that was recorded, and Tensor the largest tensor that grows with the input. Both are
	// shares of the most that such tensors hold at once.
	Workspace float64 `json:"workspace"`
	Tensor    float64 `json:"tensor"`
	// FixedTensor is the bytes of the largest other tensor that is allocated after loading, such as a gradient.
	FixedTensor int64 `json:"fixed_tensor_bytes,omitempty"`
	// GrowsSmallPool says that the job may need another segment for small blocks after loading, as training does for
	// its gradients. Such a block fits into no hole that a workspace has left.
	GrowsSmallPool bool `json:"grows_small_pool,omitempty"`
}

// IsZero reports whether no workspace is left out.
func (l Leaps) IsZero() bool { return l == Leaps{} }

func (l Leaps) isValid() bool { return min(l.Workspace, l.Tensor, float64(l.FixedTensor)) >= 0 }

// Leaps returns what WithLeaps was given.
func (f *Family) Leaps() Leaps { return f.leaps }

// WithLeaps returns the family for recordings that come from RemoveLeaps.
func (f *Family) WithLeaps(leaps Leaps) *Family {
	out := *f
	out.leaps = leaps
	return &out
}

// RemoveLeaps returns the recordings without the workspaces that leap between them, and describes those. It is only for
// a job that has gone on after a refused workspace. A job in chunks keeps them all, as do invalid recordings.
func RemoveLeaps(recordings []Recording) ([]Recording, Leaps) {
	groups, err := groupByChunk(recordings)
	if err != nil || len(groups) > 1 || recordings[0].Chunk > 0 {
		return recordings, Leaps{}
	}
	runs := groups[0]
	leaping := findLeapingSizes(runs)
	fixed := findFixedTensors(runs)
	var leaps Leaps
	rest := slices.Clone(recordings)
	for i, sizes := range leaping {
		if len(sizes) > 0 {
			rest[i].Events = removeWorkspaces(rest[i].Events, sizes)
			leaps.include(runs[i], slices.Max(sizes), fixed)
		}
	}
	return rest, leaps
}

// include raises the description to what one run shows, whose largest leaping workspace has some bytes.
func (l *Leaps) include(run specimen, workspace int64, fixed fixedTensors) {
	tensors, _ := listTensors(run.steps, run.sizes) // the steps are those of a compiled trace
	grows := fixed.listGrowing(run.sizes)
	growingBytes := func(i int) int64 {
		if grows[tensors[i].from] {
			return tensors[i].size
		}
		return 0
	}
	growing := float64(max(1, slices.Max(sumLive(tensors, growingBytes))))
	l.Workspace = max(l.Workspace, float64(workspace)/growing)
	loaded := max(0, slices.IndexFunc(tensors, func(t allocation) bool { return grows[t.from] }))
	for i := loaded; i < len(tensors); i++ {
		l.Tensor = max(l.Tensor, float64(growingBytes(i))/growing)
		if !grows[tensors[i].from] {
			l.FixedTensor = max(l.FixedTensor, tensors[i].size)
		}
	}
	l.GrowsSmallPool = l.GrowsSmallPool || mayGrowSmallPool(tensors, grows, loaded)
}

// mayGrowSmallPool reports whether the small tensors from some index on may need more segments than the earlier ones
// have. It counts their bytes twice, since they leave holes. It leaves out those that grow with the input, which are
// small only at some sizes.
func mayGrowSmallPool(tensors []allocation, grows []bool, from int) bool {
	const segment = 2 * caching.SmallSize
	live := sumLive(tensors, func(i int) int64 {
		if tensors[i].size > caching.SmallSize || grows[tensors[i].from] {
			return 0
		}
		return tensors[i].size
	})
	before := live[from]
	added := slices.Max(live[from:]) - before
	room := (segment - before%segment) % segment
	return 2*added > room
}

// kernelCall is a tensor of one run, with the blocks that are allocated and freed at once before the next tensor.
type kernelCall struct {
	run        int
	cell       cell
	output     int64
	workspaces []int64
	// history is a hash of how the run's tensors came and went up to this one.
	history uint64
}

func (k kernelCall) findLargestWorkspace() (largest int64) {
	for _, size := range k.workspaces {
		largest = max(largest, size)
	}
	return largest
}

// leapsTo reports whether the same call in a larger run takes far less, or far more than any tensor could grow to. A
// workspace that appears at some size is no leap: PyTorch's own reductions have those, and cannot do without them.
func (k kernelCall) leapsTo(larger kernelCall) bool {
	if !k.cell.size().IsAtMost(larger.cell.size()) || k.output > larger.output {
		return false
	}
	from := float64(k.findLargestWorkspace())
	to := float64(larger.findLargestWorkspace())
	cubic := monomial{3, 1}
	falls := from > leapFactor*to
	soars := from > 0 && to > leapFactor*from*cubic.value(larger.cell)/cubic.value(k.cell)
	return (falls || soars) && max(from, to) > caching.SmallSize
}

// findLeapingSizes returns the sizes of each run's workspaces that leap. A wrong match looks like a leap too, so there
// are none unless one lies between runs that have had the same tensors until then.
func findLeapingSizes(runs []specimen) [][]int64 {
	sizes := make([][]int64, len(runs))
	isCertain := false
	for _, calls := range matchCalls(runs) {
		if !hasLeap(calls) {
			continue
		}
		alike := lists.Group(calls, func(k kernelCall) uint64 { return k.history })
		isCertain = isCertain || slices.ContainsFunc(alike, hasLeap)
		for _, k := range calls {
			sizes[k.run] = lists.AddNew(sizes[k.run], k.workspaces...)
		}
	}
	if !isCertain {
		return nil
	}
	return sizes
}

func hasLeap(calls []kernelCall) bool {
	return slices.ContainsFunc(calls, func(k kernelCall) bool { return slices.ContainsFunc(calls, k.leapsTo) })
}

// matchCalls returns, for each tensor of the largest run, its like in all runs that have one.
func matchCalls(runs []specimen) [][]kernelCall {
	template := slices.MaxFunc(runs, compareWork)
	ours, _ := listTensors(template.steps, template.sizes) // the steps are those of a compiled trace
	calls := make([][]kernelCall, len(ours))
	for number, run := range runs {
		theirs, _ := listTensors(run.steps, run.sizes)
		logRatios := lists.Map(basis(3, true), func(m monomial) float64 {
			return math.Log(m.value(template.cell) / m.value(run.cell))
		})
		own := run.listCalls(number, theirs)
		for i, j := range matchTensors(ours, theirs, logRatios) {
			if j != unmatched {
				calls[i] = append(calls[i], own[j])
			}
		}
	}
	return calls
}

// listCalls returns one for each of the tensors of the run with some number.
func (s *specimen) listCalls(number int, tensors []allocation) (calls []kernelCall) {
	var history uint64
	for _, t := range tensors {
		history = addToHash(history, t)
		calls = append(calls, kernelCall{number, s.cell, t.size, s.listBrief(t), history})
	}
	return calls
}

// listBrief returns the sizes of a tensor's workspaces that are freed by the very next step.
func (s *specimen) listBrief(tensor allocation) (sizes []int64) {
	for _, at := range tensor.workspaces {
		if s.steps[at+1] == (step{Kind: caching.OpFree}) {
			sizes = append(sizes, s.sizes[at])
		}
	}
	return sizes
}

// removeWorkspaces returns the events without the blocks of some sizes that are freed at once. It goes by their sizes,
// since a job that goes through a data set takes more steps in some recordings than could be matched.
func removeWorkspaces(events []Event, sizes []int64) (rest []Event) {
	for i := 0; i < len(events); i++ {
		e := events[i]
		isFreedAtOnce := i+2 < len(events) && events[i+2].Action == caching.FreeCompleted && events[i+2].Addr == e.Addr
		if e.Action == caching.Alloc && isFreedAtOnce && slices.Contains(sizes, e.Size) {
			i += 2
			continue
		}
		rest = append(rest, e)
	}
	return rest
}
