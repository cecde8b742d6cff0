package models

import (
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// doubtHabits says why even the sizes that have run may not show what the job needs, if there is a reason.
func doubtHabits(known *facts.Knowledge) warning.List {
	if files := known.ChangedFiles(); files.ChangesNextRun() {
		return warning.List{wording.ChangedByOutput(known.Group.Workload, files)}
	}
	if wide := known.WideNoise(); wide != nil {
		return warning.List{wording.VariesWidely(wide.SeqLen, wide.Batch, wide.Lowest, wide.Highest)}
	}
	return nil
}

// DescribeUntested returns the warning for sizes that no run vouches for, with the remedy that can help.
func DescribeUntested(known *facts.Knowledge, d proto.Domain) warning.Warning {
	if known.LacksTestRuns(d) {
		return wording.OnlyRecorded()
	}
	if crashes := known.CrashedChecks(); len(crashes) > 0 {
		return wording.UntestedAfterCrashes(crashes)
	}
	return wording.Untested()
}

// ListHabitWarnings returns what else the job's runs have shown of it. Its matrix can answer these doubts without any
// new run, so they are no part of ListDoubts, whose verdict a fit stores.
func ListHabitWarnings(known *facts.Knowledge) warning.List {
	warnings := wording.WithheldVariables(known.Group.Workload, known.WithheldVariables())
	if known.Noise() > 0 && known.WideNoise() == nil {
		warnings = warnings.With(wording.Noisy(known.ShownSpread()))
	}
	return warnings
}

// UnusedSize is the doubt about a job on which a swept axis has no effect. It is zero for any other job.
type UnusedSize struct {
	// Except has the sizes that the job is declared to have.
	Except  formulaset.Sizes
	warning warning.Warning
}

// FindUnusedSize returns that of a job. Like ListHabitWarnings, it is no part of ListDoubts.
func FindUnusedSize(known *facts.Knowledge) (u UnusedSize) {
	unused := known.UnusedAxes()
	if unused == (facts.UnusedAxes{}) || known.ChangedFiles().ChangesNextRun() { // then most runs have measured nothing
		return u
	}
	u.Except = known.ListSweptAlone(unused)
	switch job := known.Group.Workload; {
	case unused.Length && unused.Batch:
		u.warning = wording.SameAtAllSizes(job)
	case unused.Length:
		u.warning = wording.UnusedSize(job, "length", "seq_len")
	default:
		u.warning = wording.UnusedSize(job, "batch size", "batch")
	}
	return u
}

// In returns the warning for some sizes. It has no message if they are not in doubt.
func (u UnusedSize) In(d proto.Domain) warning.Warning {
	if u.Except.Covers(d) {
		return warning.Warning{}
	}
	return u.warning
}
