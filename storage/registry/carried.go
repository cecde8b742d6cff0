package registry

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A run counts from the moment that it is stored, until one of four events retires it:
//
//  1. It is retracted or found to be wrong, or its sweep is removed.
//  2. A --remeasure --again of its cell ends with a result.
//  3. Two later recordings agree, and lie below the earlier ones by more than those differed. Those that a measurement
//     makes before its result, to show its noise, retire none of its own runs.
//  4. It is a check run, and is deleted because the results that it tested no longer describe the job. Only an increase
//     (Increases.Void), its own repetition (Record.TestsAnotherJob) or a --remeasure --again can say so.
//
// So the runs of a measurement that is replaced, cancelled or undone are carried over to the one that takes its place.
// Commands in the log depend on the rules in this file.

// CountedRun is what one run has shown of the job's memory. It has no CUDA context, which follows the GPUs instead.
type CountedRun struct {
	// Task, Index and Time are zero if only a Variation has kept the run's peaks.
	Task  proto.TaskID `json:"task,omitempty"`
	Index uint64       `json:"index,omitempty"`
	Time  time.Time    `json:"time,omitzero"`
	// Sweep is set in a carried run: the first that asked for its measurement.
	Sweep proto.MatrixID `json:"sweep,omitempty"`
	Torch string         `json:"torch,omitempty"`
	// Allocated is the peak of its tensors, whatever its outcome. Reserved is known only if it was a recording.
	Allocated proto.Bytes `json:"allocated_bytes,omitempty"`
	Reserved  proto.Bytes `json:"reserved_bytes,omitempty"`
	// IsRecording says that it passed without a cap.
	IsRecording bool `json:"is_recording,omitempty"`
	// Libraries is what a recording held outside the allocator beyond its GPU's bare context, such as kernels.
	Libraries proto.Bytes `json:"libraries_bytes,omitempty"`
	// PassedUnder and FailedUnder are its cap, if it had one.
	PassedUnder proto.Bytes `json:"passed_under_bytes,omitempty"`
	FailedUnder proto.Bytes `json:"failed_under_bytes,omitempty"`
	// PassedQuota says that it passed under a process or device quota, which is no cap.
	PassedQuota bool `json:"passed_quota,omitempty"`
	// FilledCard is the memory of its card, if it ran out of that without a cap.
	FilledCard proto.Bytes `json:"filled_card_bytes,omitempty"`
}

// CountedRuns returns the runs of a cell that have not been retired, oldest first. While the cell is measured again,
// they include those of the result that stands in meanwhile.
func (r *Record) CountedRuns() []CountedRun { return r.keepCounted(r.listRunsWithStandIn()) }

func (r *Record) listRunsWithStandIn() []CountedRun {
	runs := r.listRuns()
	if standIn := r.InForce(); standIn != r {
		runs = mergeRuns(runs, standIn.listRuns())
	}
	return runs
}

// keepCounted returns those of some runs that the third rule leaves to a measurement.
func (r *Record) keepCounted(runs []CountedRun) []CountedRun {
	kept := dropRetired(runs)
	if len(kept) == len(runs) {
		return runs
	}
	isOwn := func(run CountedRun) bool {
		return slices.ContainsFunc(r.Runs, func(own Run) bool { return own.Task == run.Task })
	}
	_, later := splitRecordings(runs)
	if isAfterResult := r.Settled != nil && later[1].Index > r.firstSettled(); isAfterResult {
		return kept
	}
	return mergeRuns(kept, lists.Keep(runs, isOwn))
}

// listRuns returns a measurement's own runs and those that were carried over to it, oldest first.
func (r *Record) listRuns() []CountedRun {
	var own []CountedRun
	for i := range r.Runs {
		if run, counts := r.countRun(&r.Runs[i]); counts {
			own = append(own, run)
		}
	}
	first := r.Recording()
	if v := r.Variation; v != nil && (first == nil || v.explains(first)) {
		own = append(own,
			CountedRun{Torch: v.Torch, IsRecording: true, Allocated: v.Allocated.Lowest, Reserved: v.Reserved.Lowest},
			CountedRun{Torch: v.Torch, IsRecording: true, Allocated: v.Allocated.Highest, Reserved: v.Reserved.Highest})
	}
	return mergeRuns(own, r.Carried)
}

// countRun returns false for a run that shows nothing about the cell.
func (r *Record) countRun(run *Run) (CountedRun, bool) {
	if run.Outcome == proto.OutcomeWrongStack || !run.Outcome.Known() {
		return CountedRun{}, false
	}
	counted := CountedRun{
		Task:        run.Task,
		Index:       run.Index,
		Time:        run.AppliedTime,
		Torch:       run.Stack.Torch,
		Allocated:   known(run.Meters.PeakAllocated),
		IsRecording: run.recording(),
	}
	isCap := r.Cell.QuotaKind == proto.QuotaAllocator
	switch verdict := run.Outcome.Verdict(); {
	case counted.IsRecording:
		counted.Reserved = known(run.Meters.PeakReserved)
		counted.Libraries = librariesOf(run.Meters)
	case verdict == proto.VerdictFail && run.Quota == 0:
		counted.FilledCard = run.Card.Total
	case verdict == proto.VerdictFail && isCap:
		counted.FailedUnder = run.Quota
	case verdict == proto.VerdictPass && isCap:
		counted.PassedUnder = run.Quota
	case verdict == proto.VerdictPass:
		counted.PassedQuota = true
	}
	return counted, counted.Allocated+counted.Reserved+counted.FailedUnder+counted.FilledCard > 0
}

// librariesOf returns 0 if the meters cannot tell the job's part from the GPU's.
func librariesOf(meters proto.Meters) proto.Bytes {
	outside, isMeasured := meters.OutsideAllocator()
	if !isMeasured || meters.BaselineContext == 0 {
		return 0
	}
	return max(0, outside-meters.BaselineContext)
}

func (run CountedRun) isSame(other CountedRun) bool {
	return run.Task == other.Task && run.Allocated == other.Allocated && run.Reserved == other.Reserved
}

// mergeRuns returns the runs of two lists, each once and oldest first. It may change the first.
func mergeRuns(runs, more []CountedRun) []CountedRun {
	for _, run := range more {
		if !slices.ContainsFunc(runs, run.isSame) {
			runs = append(runs, run)
		}
	}
	slices.SortStableFunc(runs, func(a, b CountedRun) int { return cmp.Compare(a.Index, b.Index) })
	return runs
}

func (run CountedRun) agreesWith(other CountedRun) bool {
	isClose := func(a, b proto.Bytes) bool { return max(a-b, b-a) <= Tolerance }
	return isClose(run.Allocated, other.Allocated) && isClose(run.Reserved, other.Reserved)
}

// splitRecordings divides the recordings among some runs into the newest ones that agree, and those before them. It
// takes only those under the newest one's torch.
func splitRecordings(runs []CountedRun) (earlier, later []CountedRun) {
	recordings := lists.Keep(runs, func(run CountedRun) bool { return run.IsRecording })
	if len(recordings) == 0 {
		return nil, nil
	}
	newest := recordings[len(recordings)-1]
	recordings = lists.Keep(recordings, func(run CountedRun) bool { return run.Torch == newest.Torch })
	first := len(recordings) - 1
	for first > 0 && recordings[first-1].agreesWith(newest) {
		first--
	}
	return recordings[:first], recordings[first:]
}

// showsFall reports whether some later recordings lie below the earlier ones, by more than those differed.
func showsFall(earlier, later []CountedRun) bool {
	for _, peakOf := range []func(CountedRun) proto.Bytes{allocatedOf, reservedOf} {
		before := lists.Map(earlier, peakOf)
		after := lists.Map(later, peakOf)
		if len(before) == 0 || slices.Min(after) == 0 {
			continue
		}
		differed := slices.Max(before) - slices.Min(before)
		if slices.Max(after) < slices.Min(before)-differed {
			return true
		}
	}
	return false
}

func allocatedOf(run CountedRun) proto.Bytes { return run.Allocated }
func reservedOf(run CountedRun) proto.Bytes  { return run.Reserved }

// dropRetired applies the third rule.
func dropRetired(runs []CountedRun) []CountedRun {
	earlier, later := splitRecordings(runs)
	if len(later) < 2 || !showsFall(earlier, later) {
		return runs
	}
	first := later[0]
	return lists.Keep(runs, func(run CountedRun) bool { return run.Index >= first.Index || run.Torch != first.Torch })
}

// AwaitsSecondRecording reports whether a cell that is measured again has one recording that lies well below the
// earlier ones. Only a second one can tell whether the job has become smaller, or varies from run to run.
func (r *Record) AwaitsSecondRecording() bool {
	first := r.Recording()
	if first == nil || len(r.Carried) == 0 {
		return false
	}
	tries := 0
	for _, run := range r.Runs {
		if run.Kind == proto.TaskRecord && run.Index > first.Index {
			tries++
		}
	}
	earlier, later := splitRecordings(r.listRuns())
	isAlone := len(later) == 1 && later[0].Task == first.Task
	return isAlone && tries < maxCrashes && showsFall(earlier, later)
}

// HasShrunk reports whether a cell that is measured again has clearly fewer tensors than the result that it replaces,
// and that one's recording is being retired.
func (r *Record) HasShrunk() bool {
	replaced := r.InForce()
	was := replaced.Recording()
	is := r.Recording()
	if replaced == r || was == nil || is == nil {
		return false
	}
	goesOnCounting := slices.ContainsFunc(dropRetired(r.listRuns()), func(run CountedRun) bool {
		return run.Index <= was.Index && run.Allocated > known(is.Meters.PeakAllocated)+Tolerance
	})
	return !goesOnCounting && known(is.Meters.PeakAllocated) < known(was.Meters.PeakAllocated)-Tolerance
}

// TestsAnotherJob reports whether a check run is being measured again, and no longer tests what its cap was meant for:
// the job has shrunk, so that its memory model would look wasteful, or it has run under another torch.
func (r *Record) TestsAnotherJob() bool {
	if !r.IsCheck() || r.Recording() == nil {
		return false
	}
	was := r.InForce().Group().Torch
	return r.HasShrunk() || (was != "" && was != r.Group().Torch)
}

// carryRunsLocked gives each record that a command has changed the runs that it has lost by that. withSpread is the
// command's CarrySpread.
func (m *Machine) carryRunsLocked(before Records, withSpread bool) {
	for old, now := range m.v.Records.Since(before) {
		if old == nil || now == nil {
			continue
		}
		kept := now.listRuns()
		had := old.listRuns()
		if now.Settled != nil && now.State() == proto.CellFailed { // not even --again retires runs without a new result
			had = dropRetired(old.listRunsWithStandIn())
		}
		lost := lists.Keep(had, func(run CountedRun) bool { return !slices.ContainsFunc(kept, run.isSame) })
		if len(lost) == 0 {
			continue
		}
		sweep := m.v.findFirstSweep(old)
		for i := range lost {
			lost[i].Sweep = cmp.Or(lost[i].Sweep, sweep)
			lost[i].PassedQuota = lost[i].PassedQuota && withSpread // older formats lack the field
		}
		counted := dropRetired(mergeRuns(kept, lost))
		carried := lists.Keep(mergeRuns(lost, now.Carried), func(run CountedRun) bool {
			return slices.ContainsFunc(counted, run.isSame)
		})
		deciding := keepDeciding(carried)
		if withSpread {
			deciding = mergeRuns(deciding, findWidestPair(now.InForce().KeepAbandoned(carried)))
		}
		m.updateLocked(now, func(r *Record) { r.Carried = deciding })
	}
}

// findFirstSweep returns the first sweep that asked for a cell's newest measurement, or "". A spot check does not
// count, since it is removed without anybody asking.
func (v View) findFirstSweep(r *Record) proto.MatrixID {
	for _, id := range r.Sweeps {
		sweep := v.Sweeps[id]
		if sweep != nil && !sweep.IsSpotCheck() && r.seenBy(sweep) == r {
			return id
		}
	}
	return ""
}

// keepDeciding returns the few of some runs that decide answers and retirement, so that a record does not grow with
// every measurement.
func keepDeciding(runs []CountedRun) []CountedRun {
	var kept []CountedRun
	for _, sameTorch := range lists.Group(runs, func(run CountedRun) string { return run.Torch }) {
		earlier, later := splitRecordings(sameTorch)
		recordings := slices.Concat(earlier, later)
		kept = slices.Concat(kept,
			findHighest(sameTorch, func(run CountedRun) proto.Bytes { return run.FailedUnder + run.FilledCard }),
			findHighest(sameTorch, func(run CountedRun) proto.Bytes { return tensorsBeyond(run, recordings) }),
			summarize(earlier),
			summarize(later),
		)
	}
	return mergeRuns(nil, kept)
}

// summarize returns the highest, the lowest and the newest of some recordings. The earlier recordings need a summary of
// their own, because the third rule asks how much they differed.
func summarize(recordings []CountedRun) []CountedRun {
	return slices.Concat(
		findHighest(recordings, allocatedOf),
		findHighest(recordings, reservedOf),
		findHighest(recordings, func(run CountedRun) proto.Bytes { return run.Libraries }),
		findLowest(recordings, allocatedOf),
		findLowest(recordings, reservedOf),
		recordings[max(0, len(recordings)-1):],
	)
}

// tensorsBeyond returns a run's tensors, or 0 if a recording had as many.
func tensorsBeyond(run CountedRun, recordings []CountedRun) proto.Bytes {
	hasAsMany := func(recording CountedRun) bool { return recording.Allocated >= run.Allocated }
	if slices.ContainsFunc(recordings, hasAsMany) {
		return 0
	}
	return run.Allocated
}

// findHighest returns the newest of the runs with the highest amount, or none if no run has any.
func findHighest(runs []CountedRun, amountOf func(CountedRun) proto.Bytes) (found []CountedRun) {
	var highest proto.Bytes = 1
	for _, run := range runs {
		if amountOf(run) >= highest {
			highest = amountOf(run)
			found = []CountedRun{run}
		}
	}
	return found
}

func findLowest(runs []CountedRun, amountOf func(CountedRun) proto.Bytes) []CountedRun {
	return findHighest(runs, func(run CountedRun) proto.Bytes { return math.MaxInt64 - amountOf(run) })
}

// dropCarriedFor retires the carried runs of a sweep that is being removed, unless another sweep still sees them.
func (r *Record) dropCarriedFor(removed proto.MatrixID) {
	isStillSeen := func(run CountedRun) bool {
		return slices.ContainsFunc(r.Earlier, func(earlier *Record) bool {
			return slices.ContainsFunc(earlier.Runs, func(own Run) bool { return own.Task == run.Task })
		})
	}
	if len(r.Carried) > 0 {
		r.Carried = lists.Keep(r.Carried, func(run CountedRun) bool { return run.Sweep != removed || isStillSeen(run) })
	}
}

// forgetCarriedLocked lets the cells that have just been restarted begin without any earlier run.
func (m *Machine) forgetCarriedLocked(before Records) {
	for _, restarted := range m.v.Records.Since(before) {
		if len(restarted.Carried) > 0 {
			m.updateLocked(restarted, func(r *Record) { r.Carried = nil })
		}
	}
}

// MayLoseRuns reports whether a command can replace or discard a measurement whose runs should go on counting.
func (c Command) MayLoseRuns() bool {
	switch {
	case c.AddSweep != nil:
		return c.AddSweep.Remeasure && c.AddSweep.KeepVariation
	case c.Retract != nil:
		return c.Retract.Lost
	}
	return c.CancelSweep != nil || c.Settle != nil
}
