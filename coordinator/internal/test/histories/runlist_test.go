package histories

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// runList is a history's own list of the runs that count. It follows the first three rules that retire a run without
// any of the registry's code. For the fourth, it holds each deletion against the registry's own rule.
type runList struct {
	*runHistory
	counted []listedRun
	// seen is how many of the job's runs have been looked at.
	seen int
	// startedAnew has, for each cell that is being measured with --again, how many runs there were before that.
	startedAnew map[proto.CellID]int
}

// listedRun is a run that the fleet has accepted.
type listedRun struct {
	*toyfleet.Run
	// number counts all runs.
	number int
	// testedCap is the cap that it tested, if it was a check run.
	testedCap proto.Bytes
}

func (run listedRun) size() facts.Size {
	return facts.Size{SeqLen: run.Cell.SeqLen, Batch: run.Cell.Batch}
}
func (run listedRun) hasPassed() bool   { return run.Outcome.Verdict() == proto.VerdictPass }
func (run listedRun) isRecording() bool { return run.Kind == proto.TaskRecord && run.hasPassed() }

// least returns the lowest cap that the run does not contradict.
func (run listedRun) least() proto.Bytes {
	if run.Outcome == proto.OutcomeOOMQuota {
		return max(run.Tensors, run.Quota+1)
	}
	return run.Tensors
}

func newRunList(h *runHistory) *runList {
	l := &runList{runHistory: h, startedAnew: map[proto.CellID]int{}}
	h.afterSubmit = l.noteAgain
	h.afterRemoval = l.retireRemoved
	return l
}

func (l *runList) recordOf(id proto.CellID) *registry.Record {
	return l.Replica.View().Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: id})
}

// update takes in the newest runs, and retires those that no longer count.
func (l *runList) update() {
	for ; l.seen < len(l.Toy.Runs); l.seen++ {
		run := listedRun{Run: l.Toy.Runs[l.seen], number: l.seen}
		record := l.recordOf(run.CellID)
		if record == nil || !slices.ContainsFunc(record.Runs, func(stored registry.Run) bool {
			return stored.Task == run.ID
		}) {
			continue // it came too late
		}
		if record.IsCheck() {
			run.testedCap = record.Check.Cap
		}
		l.counted = append(l.counted, run)
	}
	l.retireAfterAgain()
	for _, runs := range lists.Group(slices.Clone(l.counted), func(run listedRun) proto.CellID { return run.CellID }) {
		l.retireAfterFall(runs)
	}
}

func (l *runList) retire(isRetired func(listedRun) bool) {
	l.counted = slices.DeleteFunc(l.counted, isRetired)
}

// retireRemoved applies the first rule, after sweeps were removed.
func (l *runList) retireRemoved() {
	l.retire(func(run listedRun) bool { return l.recordOf(run.CellID) == nil })
}

// noteAgain follows a sweep's cells, and the check runs that it makes again.
func (l *runList) noteAgain(m toyfleet.Matrix, id proto.MatrixID) {
	l.update()
	view := l.Replica.View()
	for key, record := range view.Records.All() {
		if m.Again && (record.IsCheck() || slices.Contains(view.Sweeps[id].Cells, key.Cell)) {
			l.startedAnew[key.Cell] = l.seen
		}
	}
}

// retireAfterAgain applies the second rule.
func (l *runList) retireAfterAgain() {
	for cell, first := range l.startedAnew {
		record := l.recordOf(cell)
		if record != nil && record.Settled == nil {
			continue
		}
		delete(l.startedAnew, cell)
		isNew := func(run listedRun) bool { return run.CellID == cell && run.number >= first }
		isInForce := record != nil && record.InForce() == record
		hasResult := isInForce && record.State() != proto.CellFailed && record.State() != proto.CellCancelled
		hasNewResult := hasResult &&
			!slices.ContainsFunc(record.Runs, func(stored registry.Run) bool {
				return !slices.ContainsFunc(l.counted, func(run listedRun) bool {
					return isNew(run) && run.ID == stored.Task
				})
			})
		if hasNewResult {
			l.retire(func(run listedRun) bool { return run.CellID == cell && !isNew(run) })
		}
	}
}

// retireAfterFall applies the third rule to the runs of one cell.
func (l *runList) retireAfterFall(runs []listedRun) {
	recordings := lists.Keep(runs, listedRun.isRecording)
	if len(recordings) < 3 {
		return
	}
	tensorsOf := func(run listedRun) proto.Bytes { return run.Tensors }
	peaks := lists.Map(recordings, tensorsOf)
	newest := peaks[len(peaks)-1]
	first := len(peaks) - 1
	for first > 0 && max(peaks[first-1]-newest, newest-peaks[first-1]) <= 16*proto.MiB {
		first--
	}
	if first == 0 || first == len(peaks)-1 {
		return
	}
	earlier := peaks[:first]
	if slices.Max(peaks[first:]) < slices.Min(earlier)-(slices.Max(earlier)-slices.Min(earlier)) {
		l.retire(func(run listedRun) bool {
			return run.CellID == runs[0].CellID && run.number < recordings[first].number
		})
	}
}

// retireVoidChecks applies the fourth rule to the check runs that a command has deleted.
func (l *runList) retireVoidChecks(command registry.Command, before registry.View) {
	if command.Retract == nil {
		return
	}
	for _, key := range command.Retract.Checks {
		record := before.Records.Get(key)
		isVoid := before.Inventory.Increases.Void(record) || record.TestsAnotherJob()
		if !isVoid && !l.isSubmittingAgain {
			l.failf("the check run at %s was deleted, although it still counts", record.Cell)
		}
		if record.IsCheck() { // otherwise a matrix has asked for its size, and its runs stay
			l.retire(func(run listedRun) bool { return run.CellID == key.Cell })
		}
	}
}

// under returns the runs that count for one driver.
func (l *runList) under(driver string) []listedRun {
	return lists.Keep(l.counted, func(run listedRun) bool { return run.Cell.Driver == driver })
}

// isBetween reports whether one of some runs that passed is at least as long and as large as a size, and one at most.
func isBetween(runs []listedRun, size facts.Size) bool {
	isAbove := func(run listedRun) bool {
		return run.hasPassed() && run.Cell.SeqLen >= size.SeqLen && run.Cell.Batch >= size.Batch
	}
	isBelow := func(run listedRun) bool {
		return run.hasPassed() && run.Cell.SeqLen <= size.SeqLen && run.Cell.Batch <= size.Batch
	}
	return slices.ContainsFunc(runs, isAbove) && slices.ContainsFunc(runs, isBelow)
}

// isVouchedFor applies the design's rule to some runs.
func isVouchedFor(runs []listedRun, size facts.Size) bool {
	if slices.ContainsFunc(runs, func(run listedRun) bool { return run.hasPassed() && run.size() == size }) {
		return true
	}
	checks := lists.Keep(runs, func(run listedRun) bool { return run.hasPassed() && run.Tensors <= run.testedCap })
	reachesLength := slices.ContainsFunc(checks, func(run listedRun) bool { return 4*run.Cell.SeqLen >= 3*size.SeqLen })
	reachesBatch := slices.ContainsFunc(checks, func(run listedRun) bool { return 2*run.Cell.Batch >= size.Batch })
	return isBetween(runs, size) && reachesLength && reachesBatch
}
