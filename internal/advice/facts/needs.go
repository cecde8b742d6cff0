package facts

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Need is what all the runs of one size show together. Its amounts are inside the allocator.
type Need struct {
	Size
	// Result is the least that the size's result shows it to need. It is 0 if the size has none with the job's
	// settings, or only an upper bound. HasResult says that it has one with any settings.
	Result    proto.Bytes
	HasResult bool
	// Excess is by how much other runs exceed those that the result comes from.
	Excess Peak
	// Tensors is the most that any run had, unless the job adapts to its cap.
	Tensors Peak
	// Enough is a cap under which that run would pass, or 0 if none is known.
	Enough proto.Bytes
	// Unreplayed is the highest reserved peak of a recording that is in another table, if the size has no cell in this
	// one. No replay can find a lower cap for it.
	Unreplayed Peak
	// Failed is the highest cap that has failed outside the result's own search.
	Failed Peak
}

// Peak is an amount, and the run that showed it.
type Peak struct {
	Bytes proto.Bytes
	Run   wording.Run
}

// Higher returns the higher of two peaks.
func (p Peak) Higher(other Peak) Peak {
	if other.Bytes > p.Bytes {
		return other
	}
	return p
}

func (f *Fact) peakOf(run registry.CountedRun, bytes proto.Bytes) Peak {
	return Peak{bytes, wording.Run{SeqLen: f.SeqLen, Batch: f.Batch, Task: run.Task, Time: run.Time}}
}

// Floor returns the lowest cap that no run of the size contradicts.
func (n Need) Floor() Peak {
	aboveFailure := n.Failed
	if aboveFailure.Bytes > 0 {
		aboveFailure.Bytes += proto.DefaultStep
	}
	return n.Tensors.Higher(aboveFailure)
}

// AtLeast returns the cap that the size is known to need.
func (n Need) AtLeast() proto.Bytes {
	if n.Result == 0 {
		return n.Floor().Bytes
	}
	return max(n.Result+n.Excess.Bytes, n.Floor().Bytes)
}

// NeedAt returns what the runs of a size show.
func (j *Job) NeedAt(size Size) Need {
	own := j.Cells.At(size)
	for f := range j.ran.In(size.Domain()) {
		if !slices.Contains(own, f) {
			own = append(own, f)
		}
	}
	own = lists.Keep(own, j.HasTorch)
	others := j.othersAt(size)
	need := Need{Size: size}
	need.Result, need.HasResult = j.findResult(own)
	need.Excess = j.findExcess(own, others)
	hasCell := slices.ContainsFunc(own, func(f *Fact) bool {
		return f.Recording != nil || (f.Result != nil && f.IsSwept())
	})
	adapts := slices.ContainsFunc(own, func(f *Fact) bool { return j.HasSettings(f) && f.adapts() })
	for _, f := range lists.Keep(slices.Concat(own, others), j.HasSettings) {
		for _, run := range f.runs {
			if !j.speaksForTorch(run.Torch) {
				continue
			}
			if !answer.IsVersion(run.Torch, j.Torch) {
				// another torch may fragment differently, but has the same tensors
				run.FailedUnder = 0
			}
			need.add(f, run, adapts, slices.Contains(own, f))
			if !hasCell {
				need.Unreplayed = need.Unreplayed.Higher(f.peakOf(run, run.Reserved))
			}
		}
	}
	return need
}

// adapts reports whether a cell's job does with fewer tensors under a lower quota. A job whose peak varies from run to
// run can look the same, so a run under a cap must have caught an out-of-memory error. Under the other kinds of quota,
// a job can see how much memory there is.
func (f *Fact) adapts() bool {
	hasCaught := func(run registry.Run) bool {
		return run.Outcome.Verdict() == proto.VerdictPass && run.Meters.NumOOMs != nil && *run.Meters.NumOOMs > 0
	}
	return f.State == proto.CellAdaptive && (f.IsWholeProcess() || slices.ContainsFunc(f.record.Runs, hasCaught))
}

func (n *Need) add(f *Fact, run registry.CountedRun, adapts, isOwn bool) {
	if !adapts && run.Allocated > n.Tensors.Bytes {
		n.Tensors = f.peakOf(run, run.Allocated)
		n.Enough = cmp.Or(run.Reserved, run.PassedUnder)
	}
	isInResult := isOwn && f.Result != nil && f.hasOwnRun(run)
	if !isInResult {
		n.Failed = n.Failed.Higher(f.peakOf(run, run.FailedUnder))
	}
}

func (j *Job) othersAt(size Size) []*Fact {
	first, _ := slices.BinarySearchFunc(j.others, size, func(f *Fact, size Size) int { return f.Compare(size) })
	last := first
	for last < len(j.others) && j.others[last].Size == size {
		last++
	}
	return lists.Keep(j.others[first:last], j.HasTorch)
}

// findResult returns Need.Result and Need.HasResult. Results of another kind of quota count only without one of the
// job's own, and for the least that they can mean.
func (j *Job) findResult(here []*Fact) (least proto.Bytes, hasResult bool) {
	hasResult = slices.ContainsFunc(here, func(f *Fact) bool { return f.Result != nil })
	cells := lists.Keep(here, func(f *Fact) bool {
		return j.HasSettings(f) && !f.IsTooLarge() && !f.IsSuperseded(here)
	})
	ofKind := lists.Keep(cells, func(f *Fact) bool { return f.Cell.QuotaKind == j.Kind && f.Result != nil })
	if len(ofKind) > 0 {
		cells = ofKind
	}
	for _, f := range cells {
		need := f.LeastNeed()
		if f.IsWholeProcess() {
			need -= j.Summary.Outside.Most
		}
		if !f.IsWholeProcess() || j.Summary.Outside.IsKnown() {
			least = max(least, need)
		}
	}
	return least, hasResult
}

// findExcess holds each cell of a size against all runs with the same variables. Cells with other allocator settings
// count only if none with the job's own has been recorded.
func (j *Job) findExcess(here, others []*Fact) (most Peak) {
	ownSettings := lists.Keep(here, j.HasSettings)
	if slices.ContainsFunc(ownSettings, func(f *Fact) bool { return f.Recording != nil }) {
		here = ownSettings
	}
	for _, f := range here {
		most = most.Higher(f.findExcessOf(f))
		for _, other := range others {
			if maps.Equal(other.Cell.Env, f.Cell.Env) {
				most = most.Higher(f.findExcessOf(other))
			}
		}
	}
	return most
}

func (f *Fact) findExcessOf(other *Fact) (most Peak) {
	for _, run := range other.runs {
		most = most.Higher(f.peakOf(run, f.record.ExcessOf(run)))
	}
	return most
}

func (f *Fact) hasOwnRun(run registry.CountedRun) bool {
	return slices.ContainsFunc(f.record.Runs, func(own registry.Run) bool { return own.Task == run.Task })
}

// Noise returns by how much the recordings of the result's own measurement exceed the first of them.
func (f *Fact) Noise() (most proto.Bytes) {
	for _, run := range f.runs {
		if run.IsRecording && (run.Task == "" || f.hasOwnRun(run)) {
			most = max(most, f.record.ExcessOf(run))
		}
	}
	return most
}

// HighestFailure returns the highest quota of the cell's own kind under which a run ran out of memory. If a torch is
// named, only its runs count.
func (f *Fact) HighestFailure(torch string) (highest Peak) {
	for _, run := range f.record.Runs {
		hasFailed := run.Outcome.Known() && run.Outcome.Verdict() == proto.VerdictFail
		if hasFailed && answer.IsVersion(run.Stack.Torch, torch) {
			highest = highest.Higher(f.peakOf(registry.CountedRun{Task: run.Task, Time: run.AppliedTime}, run.Quota))
		}
	}
	return highest
}

// RanAt returns the cells of a size in which a run was made.
func (t *Table) RanAt(size Size) []*Fact { return t.ran.At(size) }

// Needs returns the need of every size that has a cell or a run, the smallest size first.
func (j *Job) Needs() []Need {
	if len(j.others) == 0 {
		return j.learned.ownNeeds()
	}
	needs := lists.Keep(j.learned.ownNeeds(), func(n Need) bool { return len(j.othersAt(n.Size)) == 0 })
	for _, size := range listSizes(slices.Values(j.others)) {
		if len(j.othersAt(size)) > 0 {
			needs = append(needs, j.NeedAt(size))
		}
	}
	slices.SortFunc(needs, func(a, b Need) int { return a.Compare(b.Size) })
	return needs
}

func (j *Job) listOwnNeeds() []Need {
	return lists.Map(listSizes(j.Cells.All(), j.ran.All()), j.NeedAt)
}

// listSizes returns the different sizes of some cells, the smallest first.
func listSizes(sets ...iter.Seq[*Fact]) (sizes []Size) {
	for _, set := range sets {
		for f := range set {
			sizes = append(sizes, f.Size)
		}
	}
	slices.SortFunc(sizes, Size.Compare)
	return slices.Compact(sizes)
}
