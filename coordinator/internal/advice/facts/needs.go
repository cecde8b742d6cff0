package facts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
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
	// isCoarse says that Result comes from searches in coarse steps, so that the size may need up to a step more.
	isCoarse bool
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
	// Index is the raft index of that run.
	Index uint64
}

// Higher returns the higher of two peaks.
func (p Peak) Higher(other Peak) Peak {
	if other.Bytes > p.Bytes {
		return other
	}
	return p
}

func (f *Fact) peakOf(run registry.CountedRun, bytes proto.Bytes) Peak {
	return Peak{bytes, wording.Run{SeqLen: f.SeqLen, Batch: f.Batch, Task: run.Task, Time: run.Time}, run.Index}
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

// NeedAt returns what the runs of a size show. Whatever it reads besides the cells of that size must be in a searchKey.
func (k *Knowledge) NeedAt(size Size) Need {
	own := k.putListedFirst(k.own.At(size))
	isInForce := k.chooseInForce(own)
	inForce := lists.Keep(own, func(f *Fact) bool { return isInForce(f.Traits) && !k.IsMixedOfOtherKind(f) })
	others := k.othersAt(size)
	// anyHere is about the cells with any allocator settings.
	anyHere := func(test func(*Traits) bool) bool {
		isOwnMatch := slices.ContainsFunc(own, func(f *Fact) bool { return test(f.Traits) })
		return isOwnMatch || k.Cells.Find(Filter{Domain: size.Domain(), Test: both(test, k.MatchesTorch)}) != nil
	}
	results := slices.DeleteFunc(k.listResults(inForce), k.expectsNothing)
	compared := lists.Keep(k.listCompared(size, own, others), func(f *Fact) bool { return !k.expectsNothing(f) })
	hasOnlyEmptyResults := len(own) > 0 && len(lists.Keep(own, k.expectsNothing)) == len(own)
	need := Need{
		Size:      size,
		Result:    k.findResult(results),
		isCoarse:  !slices.ContainsFunc(results, func(f *Fact) bool { return !f.IsCoarse() }),
		HasResult: !hasOnlyEmptyResults && anyHere(func(t *Traits) bool { return t.HasResult }),
		Excess:    findExcess(compared, others),
	}
	hasCell := anyHere(func(t *Traits) bool { return t.IsRecorded || (t.HasResult && t.IsSwept) })
	adapts := slices.ContainsFunc(own, (*Fact).adapts)
	for _, f := range slices.Concat(own, lists.Keep(others, k.HasSettings)) {
		for _, run := range f.runs {
			if !k.speaksForTorch(run.Torch) {
				continue
			}
			if !answer.IsVersion(run.Torch, k.Torch) {
				// another torch may fragment differently, but has the same tensors
				run.FailedUnder = 0
			}
			need.add(f, run, adapts, slices.Contains(inForce, f))
			if !hasCell {
				need.Unreplayed = need.Unreplayed.Higher(f.peakOf(run, run.Reserved))
			}
		}
	}
	return need
}

// expectsNothing reports whether a cell's result is only a guess that the fleet has since given up, such as one from
// before it found a jump. A new run of its size is then held against today's answer, as if the size had no result.
func (k *Knowledge) expectsNothing(f *Fact) bool {
	isGuess := f.Recording == nil && f.isOnlyModelled()
	return isGuess && k.HasTorch(f) && k.HasReplacedModel(f.Prediction.Program)
}

// putListedFirst returns those of some cells that count for the job's torch: first the ones among Cells, and then the
// others that have run.
func (k *Knowledge) putListedFirst(cells []*Fact) (listed []*Fact) {
	var unlisted []*Fact
	for _, f := range cells {
		switch {
		case !k.HasTorch(f):
		case f.Traits.isListed:
			listed = append(listed, f)
		case f.Traits.hasRun:
			unlisted = append(unlisted, f)
		}
	}
	return append(listed, unlisted...)
}

// adapts reports whether a cell's job does with fewer tensors under a lower quota. A job whose peak varies from run to
// run can look the same, so a run under a cap must have caught an out-of-memory error. Under the other kinds of quota,
// a job can see how much memory there is.
func (f *Fact) adapts() bool {
	return f.State == proto.CellAdaptive && (f.IsWholeProcess() || f.hasCaughtOutOfMemory())
}

func (f *Fact) hasCaughtOutOfMemory() bool {
	return slices.ContainsFunc(f.record.Runs, hasCaughtOutOfMemory)
}

func hasCaughtOutOfMemory(run registry.Run) bool {
	return run.Outcome.Verdict() == proto.VerdictPass && run.Meters.NumOOMs != nil && *run.Meters.NumOOMs > 0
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

// listResults returns the cells that Need.Result comes from. Results of another kind of quota count only without one of
// the job's own. One that a memory model gave must have had a test run, since an older model may have predicted far
// more than today's. A recording that came later does not replace it.
func (k *Knowledge) listResults(own []*Fact) []*Fact {
	cells := lists.Keep(own, func(f *Fact) bool { return !f.Traits.isTooLarge && !f.IsSuperseded(own) })
	ofKind := lists.Keep(cells, func(f *Fact) bool { return f.Cell.QuotaKind == k.Kind && f.Result != nil })
	if len(ofKind) > 0 {
		return ofKind
	}
	return slices.DeleteFunc(cells, (*Fact).isOnlyModelled)
}

// findResult returns Need.Result. Results of another kind of quota count for the least that they can mean.
func (k *Knowledge) findResult(cells []*Fact) (least proto.Bytes) {
	for _, f := range cells {
		need := f.LeastNeed()
		if f.IsWholeProcess() {
			need -= cmp.Or(f.Outside(), k.Summary.Outside).Most
		}
		if !f.IsWholeProcess() || k.Summary.Outside.IsKnown() {
			least = max(least, need)
		}
	}
	return least
}

// isOnlyModelled reports whether a memory model predicted the cell, and no run under a quota has tested that.
func (f *Fact) isOnlyModelled() bool {
	isTestRun := func(run registry.Run) bool { return run.Kind == proto.TaskProbe }
	wasTested := f.IsTested() || slices.ContainsFunc(f.record.Runs, isTestRun)
	return !wasTested && f.PredictedFrom() == proto.FromProgram
}

// listCompared returns the cells of a size whose excess counts, first those among Cells. Cells with other allocator
// settings count only if none with the job's own has been recorded. Of those, it takes only the ones that can have the
// highest.
func (k *Knowledge) listCompared(size Size, own, others []*Fact) []*Fact {
	if slices.ContainsFunc(own, func(f *Fact) bool { return f.Recording != nil }) {
		return own
	}
	cells := append(k.Cells.listMostExcess(size, k.MatchesTorch), k.unlisted.listMostExcess(size, k.MatchesTorch)...)
	for _, other := range others {
		cells = append(cells, k.byEnv[other.env].At(size)...)
	}
	return k.putListedFirst(sortFacts(cells))
}

// findExcess holds each of some cells against all runs with the same variables.
func findExcess(cells, others []*Fact) (most Peak) {
	for _, f := range cells {
		if f.excess > most.Bytes {
			most = f.findExcessOf(f)
		}
		for _, other := range others {
			if other.env == f.env {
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

// RecordingExcess returns by how much the recordings of the result's own measurement exceed the first of them.
func (f *Fact) RecordingExcess() (most proto.Bytes) {
	for _, run := range f.runs {
		if run.IsRecording && (run.Task == "" || f.hasOwnRun(run)) {
			most = max(most, f.record.ExcessOf(run))
		}
	}
	return most
}

// MostTensors returns the most that any run of the cell had, or 0 if the job adapts to its cap.
func (f *Fact) MostTensors() (most proto.Bytes) {
	if f.adapts() {
		return 0
	}
	for _, run := range f.runs {
		most = max(most, run.Allocated)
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

// Needs returns the need of every size that has a cell or a run, the smallest size first. It is for a fit. A question
// asks NeedAt or NeedsAbove instead.
func (k *Knowledge) Needs() []Need { return k.listNeedsIn(Everywhere()) }

func (k *Knowledge) listNeedsIn(d proto.Domain) []Need {
	return lists.Map(sortSizes(slices.Collect(k.selectSizes(d, nil))), k.NeedAt)
}

// KnowsNeedIn reports whether the runs show any need in a domain, at a size that fits the card.
func (k *Knowledge) KnowsNeedIn(d proto.Domain) bool {
	for size := range k.selectSizes(d, nil) {
		if k.isKnown(k.NeedAt(size)) {
			return true
		}
	}
	return false
}

func (k *Knowledge) isKnown(n Need) bool { return n.AtLeast() > 0 && !k.IsMisfit(n.Size) }

// selectSizes iterates over the sizes in a domain that have a cell or a run which passes a test. That may be nil. They
// come in no order, and some more than once.
func (k *Knowledge) selectSizes(d proto.Domain, test func(*Traits) bool) iter.Seq[Size] {
	sets := []*Set{k.Cells, k.unlisted}
	var spotChecked []*Fact
	for _, other := range k.others {
		if other.table != nil {
			sets = append(sets, other.table.Cells, other.table.unlisted)
		}
		spotChecked = append(spotChecked, other.spotChecked...)
	}
	return func(yield func(Size) bool) {
		for _, set := range sets {
			for size := range set.selectSizes(d, test) {
				if !yield(size) {
					return
				}
			}
		}
		for _, f := range spotChecked {
			if d.Contains(f.SeqLen, f.Batch) && !yield(f.Size) {
				return
			}
		}
	}
}

// sortSizes sorts some sizes in place, and returns each once.
func sortSizes(sizes []Size) []Size {
	slices.SortFunc(sizes, Size.Compare)
	return slices.Compact(sizes)
}
