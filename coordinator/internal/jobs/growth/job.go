package growth

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Runs report the allocated bytes, which include the ends of blocks that were too small to split. Between allocator
// settings, that moved the peaks of 87 recordings by up to 153 MiB, but never by both of these amounts.
const (
	leastExcess = 64 * proto.MiB
	// leastShare is 2 %.
	leastShare = 50
)

// noiseFactor allows for the next runs differing by more than those that have been seen.
const noiseFactor = 2

// job is what the runs of one program have shown. It takes them in the order in which they were stored.
type job struct {
	workload *workload
	// sweeps are those with cells of the job, oldest first. A run belongs to the last one before it.
	sweeps []sweep
	// current is the sweep of the last run.
	current sweep

	// weights has the lowest count from each size upwards, for each method.
	weights map[int]*ceiling
	stacks  map[stack]*tensors
	cells   map[cellKey]*cellPeaks
	// recorded has the first recording of each cell, and anchors those of earlier sweeps that suit some GPUs.
	recorded map[proto.CellID]sample
	anchors  map[place][]sample
	// repeats are the current sweep's further recordings that took less, until a cell has run after them.
	repeats []sample
	// repeatedTokens are those of the largest old size that has run again during each sweep.
	repeatedTokens map[sweep]int
	// hasRun has the sizes from before the increases too.
	hasRun map[facts.Size]bool

	// noise is the most by which runs of one measurement have both risen and fallen during one sweep. A job that
	// changes moves only one way. rise and fall are those of the current sweep.
	noise, rise, fall peaks
}

type sweep struct {
	index uint64
	id    proto.MatrixID
	// repeats says that it records finished cells again.
	repeats bool
}

// tensors are the peaks of a job's tensors on one stack.
type tensors struct {
	// current has the highest of each size in the current sweep.
	current map[facts.Size]proto.Bytes
	// earlier has the old sizes: those of the earlier sweeps, each with the lowest of their peaks there.
	earlier map[facts.Size]proto.Bytes
	// firstSweep has the raft index of the sweep during which each of those first ran.
	firstSweep map[facts.Size]uint64
	// limits has what each sweep's new sizes are held against. An entry is made when it is first needed.
	limits map[sweep]*ceiling
}

type cellKey struct {
	cell  proto.CellID
	stack stack
}

// cellPeaks has a cell's highest peaks in the last sweep in which it ran, and the lowest of those of all sweeps before.
type cellPeaks struct {
	sweep         sweep
	last, earlier peaks
}

func newJob(w *workload) *job {
	j := &job{workload: w, hasRun: map[facts.Size]bool{}}
	j.forgetRuns()
	return j
}

// forgetRuns keeps only the job's noise, and which sizes have run.
func (j *job) forgetRuns() {
	j.weights = map[int]*ceiling{}
	j.stacks = map[stack]*tensors{}
	j.cells = map[cellKey]*cellPeaks{}
	j.recorded = map[proto.CellID]sample{}
	j.repeatedTokens = map[sweep]int{}
	j.forgetSweep()
}

func (j *job) forgetSweep() {
	j.anchors = nil
	j.repeats = nil
}

func (j *job) noteSweeps(v registry.View, ids []proto.MatrixID) {
	for _, id := range ids {
		known := v.Sweeps[id]
		if known == nil {
			continue
		}
		if at, isNoted := slices.BinarySearchFunc(j.sweeps, known.Index, compareSweep); !isNoted {
			trigger := cmp.Or(known.Rollout, &proto.Rollout{}).Trigger
			j.sweeps = slices.Insert(j.sweeps, at, sweep{known.Index, id, trigger != nil && trigger.Repeats > 0})
		}
	}
}

func compareSweep(s sweep, index uint64) int { return cmp.Compare(s.index, index) }

// sweepAt returns the job's last sweep before a raft index. It is zero if there is none.
func (j *job) sweepAt(index uint64) sweep {
	at, _ := slices.BinarySearchFunc(j.sweeps, index, compareSweep)
	if at == 0 {
		return sweep{}
	}
	return j.sweeps[at-1]
}

// advance ends the current sweep if a raft index belongs to a later one.
func (j *job) advance(index uint64) {
	next := j.sweepAt(index)
	if next == j.current {
		return
	}
	for _, t := range j.stacks {
		t.endSweep(j.current)
	}
	j.current = next
	j.rise = peaks{}
	j.fall = peaks{}
	j.forgetSweep()
}

func newTensors() *tensors {
	return &tensors{
		current:    map[facts.Size]proto.Bytes{},
		earlier:    map[facts.Size]proto.Bytes{},
		firstSweep: map[facts.Size]uint64{},
		limits:     map[sweep]*ceiling{},
	}
}

func (t *tensors) endSweep(ended sweep) {
	for size, peak := range t.current {
		if _, isOld := t.firstSweep[size]; !isOld {
			t.firstSweep[size] = ended.index
		}
		t.earlier[size] = facts.Lowest(t.earlier[size], peak)
	}
	t.current = map[facts.Size]proto.Bytes{}
	clear(t.limits)
}

// findLimit returns the least that the sizes from before a sweep have needed up to one that is at least as large, or 0
// if none is. A job may need more at a smaller size than at a larger one, so that size alone would be no limit.
func (t *tensors) findLimit(size facts.Size, before sweep) proto.Bytes {
	if t.limits[before] == nil {
		sizes := slices.SortedFunc(maps.Keys(t.earlier), facts.Size.Compare)
		sizes = slices.DeleteFunc(sizes, func(old facts.Size) bool { return t.firstSweep[old] >= before.index })
		var upTo floor
		t.limits[before] = &ceiling{}
		for _, old := range sizes {
			upTo.add(old, t.earlier[old])
		}
		for _, old := range sizes {
			t.limits[before].add(old, upTo.at(old))
		}
	}
	lowest, _ := t.limits[before].at(size)
	return lowest.bytes
}

// findOldPeak returns 0 if no earlier sweep has run a size on a stack.
func (j *job) findOldPeak(on stack, size facts.Size) proto.Bytes {
	if j.stacks[on] == nil {
		return 0
	}
	return j.stacks[on].earlier[size]
}

func countTokens(size facts.Size) int { return size.SeqLen * size.Batch }

func clearlyExceeds(peak, other proto.Bytes) bool {
	return peak > other+max(leastExcess, other/leastShare)
}

// add takes in a run that has been stored.
func (j *job) add(s sample) {
	j.advance(s.index)
	j.rise = j.rise.higher(s.rise)
	j.fall = j.fall.higher(s.fall)
	j.noise = j.noise.higher(peaks{min(j.rise.tensors, j.fall.tensors), min(j.rise.reserved, j.fall.reserved)})
	if !s.isWhole {
		return
	}
	j.hasRun[s.Size] = true
	if !s.counts {
		return
	}
	if j.findOldPeak(s.stack, s.Size) > 0 {
		j.repeatedTokens[j.current] = max(j.repeatedTokens[j.current], countTokens(s.Size))
	}
	if _, isKnown := j.recorded[s.cell]; !isKnown && s.isRecording {
		j.recorded[s.cell] = s
	}
	// A lower repeat lowers no answer, but speaks for the cells that run after it. If their sweep is taken back because
	// the job was too small, the repeat stays with its old cell, and must not make the right job look grown.
	if s.isRecording && !s.isFirstRecording && s.isLower {
		j.repeats = append(j.repeats, s)
		return
	}
	if !s.isCheck {
		for _, repeat := range j.repeats {
			j.remember(repeat)
		}
		j.repeats = nil
	}
	j.remember(s)

	cell := j.findCell(s)
	cell.last = cell.last.higher(s.peaks)
	j.cells[cellKey{s.cell, s.stack}] = cell
}

// remember has later runs compared with a run's weights and tensors.
func (j *job) remember(s sample) {
	if s.weights > 0 {
		j.weights[s.method] = cmp.Or(j.weights[s.method], &ceiling{})
		j.weights[s.method].add(s.Size, s.weights)
	}
	if j.stacks[s.stack] == nil {
		j.stacks[s.stack] = newTensors()
	}
	current := j.stacks[s.stack].current
	current[s.Size] = max(current[s.Size], s.tensors)
}

// findCell returns the peaks of a run's cell, with those of the current sweep as the last.
func (j *job) findCell(s sample) *cellPeaks {
	cell := cmp.Or(j.cells[cellKey{s.cell, s.stack}], &cellPeaks{})
	if cell.sweep != j.current {
		*cell = cellPeaks{sweep: j.current, earlier: cell.earlier.lower(cell.last)}
	}
	return cell
}

// contradiction is by how much a run exceeds an earlier one. than is that run's peak, or 0 if the excess lies in the
// weights, and so is the same at every size.
type contradiction struct{ bytes, than proto.Bytes }

// findContradiction compares a run with those that have been added. Its bytes are 0 if there is none.
func (j *job) findContradiction(s sample) contradiction {
	j.advance(s.index)
	return cmp.Or(j.compareWeights(s), j.compareCell(s), j.compareSweeps(s))
}

// compareWeights leaves out smaller sizes, because buffers can grow with the length.
func (j *job) compareWeights(s sample) contradiction {
	if j.weights[s.method] == nil {
		return contradiction{}
	}
	lowest, exists := j.weights[s.method].at(s.Size)
	if !exists || s.weights <= lowest.bytes+registry.Tolerance {
		return contradiction{}
	}
	return contradiction{bytes: s.weights - lowest.bytes}
}

// compareCell holds the recording of a new measurement against the earlier sweeps' runs of the same cell. Those had the
// same settings, so the reserved peak counts too: a boundary can grow without its tensors.
func (j *job) compareCell(s sample) contradiction {
	if !s.isFirstRecording {
		return contradiction{}
	}
	earlier := j.findCell(s).earlier
	excess := s.above(earlier)
	hasMoreTensors := excess.tensors > registry.Tolerance+noiseFactor*j.noise.tensors
	reservesMore := excess.reserved > registry.Tolerance+noiseFactor*max(j.noise.tensors, j.noise.reserved)
	if !hasMoreTensors && !reservesMore {
		return contradiction{}
	}
	return contradiction{max(excess.tensors, excess.reserved), earlier.tensors}
}

// compareSweeps holds a run's tensors against those of the earlier sweeps, under any driver and allocator settings.
func (j *job) compareSweeps(s sample) contradiction {
	limit := j.findOldPeak(s.stack, s.Size)
	isSurprise := limit == 0 && j.isSurpriseGrowth(s)
	if isSurprise {
		limit = j.stacks[s.stack].findLimit(s.Size, s.ownSweep)
	}
	if limit == 0 || !clearlyExceeds(s.tensors-noiseFactor*j.noise.tensors, limit) {
		return contradiction{}
	}
	if isSurprise && j.hasRepeatedLargestCell(s) {
		return contradiction{}
	}
	return contradiction{s.tensors - limit, limit}
}

// hasRepeatedLargestCell reports whether a size has run again during a run's sweep that is as large as any anchor could
// be. The run may be larger still, if the largest cells were only predicted.
func (j *job) hasRepeatedLargestCell(s sample) bool {
	largest := 0
	for _, old := range j.recorded {
		if !old.isCheck && old.index < s.ownSweep.index {
			largest = max(largest, countTokens(old.Size))
		}
	}
	return largest > 0 && j.findRepeatedTokens(s.ownSweep) >= largest
}

// isSurpriseGrowth reports whether a run at a new size has to be taken for growth if it exceeds the larger sizes. That
// is the last resort, when no old size tells whether it is a jump.
func (j *job) isSurpriseGrowth(s sample) bool {
	isNewSize := j.stacks[s.stack] != nil && !j.hasRun[s.Size]
	return isNewSize && s.dependsOnAnchor && j.findRepeatedTokens(s.ownSweep) < countTokens(s.Size)
}

// findRepeatedTokens returns those of the largest old size that has run again since a sweep was submitted.
func (j *job) findRepeatedTokens(since sweep) (most int) {
	for during, tokens := range j.repeatedTokens {
		if during.index >= since.index {
			most = max(most, tokens)
		}
	}
	return most
}
