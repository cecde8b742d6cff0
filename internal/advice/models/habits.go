package models

import (
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// doubtHabits says why even the sizes that have run may not show what the job needs, if there is a reason.
func doubtHabits(known *facts.Knowledge, d proto.Domain) warning.List {
	if files := known.ChangedFiles(); files.ChangesNextRun() {
		return warning.List{wording.ChangedByOutput(known.Group.Workload, files)}
	}
	if known.SizeEffects().IgnoresAll && !known.IsSweptAlone(d) {
		return warning.List{wording.SameAtAllSizes(known.Group.Workload)}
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

// ListHabitNotes returns what else the job's runs have shown of it. All are notes.
func ListHabitNotes(known *facts.Knowledge) warning.List {
	notes := warning.List(lists.Map(known.WithheldVariables(), wording.WithheldVariable))
	if known.Noise() > 0 && known.WideNoise() == nil {
		notes = notes.With(wording.Noisy(known.ShownSpread()))
	}
	effects := known.SizeEffects()
	switch {
	case known.ChangedFiles().ChangesNextRun(): // most of its runs have measured nothing
	case effects.IgnoresLength:
		notes = notes.With(wording.UnusedSize("length", "{seq_len}"))
	case effects.IgnoresBatch:
		notes = notes.With(wording.UnusedSize("batch size", "{batch}"))
	}
	return notes
}
