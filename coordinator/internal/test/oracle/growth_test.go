package oracle

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// No fleet can know that a job has grown until a run shows it. So an answer is excused while the job needs more at its
// size than it did in some run that still counts.
//
// A run shows the growth if it needs clearly more than the job of an earlier run would have needed at that same size.
// From then on no earlier run is an excuse. The only exceptions are those that docs/reference/answers.md lists under
// "When a job has grown". None of this asks how the fleet compares its runs, so do not add an exception here that users
// have not been told of.

// clearly is well above the reference's 64 MiB, and what rounding in the allocator can add to the toy's tensors.
const clearly = 100 * proto.MiB

// isExcused reports whether the job has outgrown a run that an answer may rest on. A pin may be of any version.
func (o *oracle) isExcused(q oracleQuestion, a oracleAnswer) bool {
	cell := proto.Cell{SeqLen: q.SeqLen, Batch: q.Batch, Env: q.env}
	return slices.ContainsFunc(o.runs, func(run trueRun) bool {
		stillCounts := !run.isGone && !run.isExposed
		if !stillCounts || run.model == o.Toy.Model || !maps.Equal(run.cell.ProgramEnv(), cell.ProgramEnv()) {
			return false
		}
		isInUse := a.isPin || slices.ContainsFunc(o.GPUs, func(g *toyfleet.GPU) bool { return o.hasVersionOf(g, run) })
		return isInUse && holdsMore(o.Toy.Model, run.model, cell)
	})
}

// holdsMore reports whether any of a model's tensors is larger than another's at some size.
func holdsMore(m, old toyfleet.Model, cell proto.Cell) bool {
	hasLargerHump := m.Hump > old.Hump && cell.SeqLen <= toyfleet.HumpEnd
	return m.Weights > old.Weights || m.Activations > old.Activations || hasLargerHump
}

// noteShownGrowth takes a run that has passed, before it joins the others.
func (o *oracle) noteShownGrowth(run trueRun) {
	earlier := lists.Keep(o.runs, func(old trueRun) bool {
		return old.hasPassed && !old.isGone && isSameJob(old.cell, run.cell)
	})
	if slices.ContainsFunc(earlier, run.showsLargerWeightsThan) {
		o.exposeBefore(run)
		return
	}
	sweep := o.findSubmissionBefore(run)
	// Growth stays unseen in the middle of a sweep, and together with a new torch or card.
	alike := lists.Keep(earlier, func(old trueRun) bool {
		return old.index < sweep.index && old.cell.GPU == run.cell.GPU && old.cell.Torch == run.cell.Torch
	})
	hasOutgrown := func(old trueRun) bool { return o.isClearlyOutgrown(old, run.cell) }
	if !slices.ContainsFunc(alike, hasOutgrown) || o.hasChangedBackAndForth(earlier) {
		return
	}
	atSameSize := lists.Keep(alike, func(old trueRun) bool { return old.size() == run.size() })
	reported := o.Replica.View().Sweeps[sweep.id].Reported
	switch {
	case len(atSameSize) > 0:
		if o.isSizeOutgrown(atSameSize) {
			o.exposeBefore(run)
		}
	case !o.isWholeSweepOf(sweep, run), !o.hasLargestCellGrown(alike, run):
	case reported == nil || o.script() == "":
		o.exposeBefore(run)
	case reported.Limit > 0 && run.model.TensorsIn(run.cell) > reported.Limit:
		o.shownToSpotCheck = &run
	}
}

// expectSpotCheck is called at rest. By then a spot check has followed a reported size of a watched job, unless the job
// has changed again or no agent could make it.
func (o *oracle) expectSpotCheck() {
	run := o.shownToSpotCheck
	o.shownToSpotCheck = nil
	if run != nil && o.changed < run.index && slices.ContainsFunc(o.Online(), run.isOn) {
		o.exposeBefore(*run)
	}
}

func (o *oracle) exposeBefore(run trueRun) {
	o.expose(func(old trueRun) bool { return old.index < run.index && isSameJob(old.cell, run.cell) })
}

// isKnown reports whether the fleet has to remember a run, and has answers that rest on it.
func (run trueRun) isKnown() bool { return !run.mayBeGone && !run.isExposed && !run.isRepeat }

// showsLargerWeightsThan leaves out the runs at smaller sizes, whose buffers may be smaller too.
func (run trueRun) showsLargerWeightsThan(old trueRun) bool {
	isAtLeastAsLarge := old.cell.SeqLen >= run.cell.SeqLen && old.cell.Batch >= run.cell.Batch
	isCountedAlike := old.counted > 0 && old.method == run.method
	hasMore := isCountedAlike && run.counted > old.counted+registry.Tolerance
	return old.isKnown() && isAtLeastAsLarge && hasMore
}

// isClearlyOutgrown reports whether today's job needs clearly more in some cell than the job of an old run would.
func (o *oracle) isClearlyOutgrown(old trueRun, cell proto.Cell) bool {
	least := clearly
	if o.wasNoisy { // the old run may have had all of it, and twice the noise is allowed on top
		least += 3 * toyfleet.MostNoise
	}
	return old.model != o.Toy.Model && o.Toy.TensorsIn(cell) > old.model.TensorsIn(cell)+least
}

// isSizeOutgrown takes the runs of one size, and reports whether the job has outgrown all those of some sweep.
func (o *oracle) isSizeOutgrown(runs []trueRun) bool {
	sweepOf := func(run trueRun) uint64 { return o.findSubmissionBefore(run).index }
	isStillRight := func(old trueRun) bool { return !o.isClearlyOutgrown(old, old.cell) }
	return slices.ContainsFunc(lists.Group(runs, sweepOf), func(together []trueRun) bool {
		return slices.ContainsFunc(together, trueRun.isKnown) && !slices.ContainsFunc(together, isStillRight)
	})
}

// hasLargestCellGrown reports whether the largest of some old runs is outgrown, and could be made again by the GPU of
// a new one.
func (o *oracle) hasLargestCellGrown(old []trueRun, run trueRun) bool {
	tokens := func(run trueRun) int { return run.cell.SeqLen * run.cell.Batch }
	there := lists.Keep(old, func(other trueRun) bool {
		return other.cell.Driver == run.cell.Driver && !other.isExposed
	})
	if len(there) == 0 {
		return false
	}
	most := slices.Max(lists.Map(there, tokens))
	largest := lists.Keep(there, func(other trueRun) bool { return tokens(other) == most })
	canRunAgain := func(other trueRun) bool { return other.isResult && other.isKnown() }
	for _, ofSize := range lists.Group(largest, trueRun.size) {
		if !slices.ContainsFunc(ofSize, canRunAgain) || !o.isSizeOutgrown(ofSize) {
			return false
		}
	}
	return true
}

// isWholeSweepOf reports whether a sweep has asked for a run, and the job has been the same all through it.
func (o *oracle) isWholeSweepOf(sweep submission, run trueRun) bool {
	hasCell := slices.ContainsFunc(sweep.cells, func(c proto.Cell) bool { return c.ID() == run.id })
	return hasCell && run.issued > sweep.index && o.changed <= sweep.index
}

// hasChangedBackAndForth reports whether the job has changed more than once during one sweep.
func (o *oracle) hasChangedBackAndForth(runs []trueRun) bool {
	sweepOf := func(run trueRun) uint64 { return o.findSubmissionBefore(run).index }
	return slices.ContainsFunc(lists.Group(runs, sweepOf), func(together []trueRun) bool {
		return len(slices.Compact(lists.Map(together, func(run trueRun) toyfleet.Model { return run.model }))) > 2
	})
}

// findSubmissionBefore returns the last one of a run's job that has not been removed. It is zero if there is none.
func (o *oracle) findSubmissionBefore(run trueRun) submission {
	sweeps := o.Replica.View().Sweeps
	for _, s := range slices.Backward(o.submissions) {
		exists := sweeps[s.id] != nil && sweeps[s.id].Index == s.index
		if exists && s.index < run.index && isSameJob(s.cells[0], run.cell) {
			return s
		}
	}
	return submission{}
}
