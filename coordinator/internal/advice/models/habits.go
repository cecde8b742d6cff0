package models

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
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

// ListHabitWarnings returns what else the job's runs have shown of it. These say nothing about how far the job
// was tested, and may end without a new fit. So they are no part of ListDoubts, whose verdict a fit stores.
func ListHabitWarnings(known *facts.Knowledge) warning.List {
	withheld, notListing := known.WithheldVariables()
	warnings := wording.WithheldVariables(known.Group.Workload, withheld, notListing...)
	if known.Noise() > 0 && known.WideNoise() == nil {
		warnings = warnings.With(wording.Noisy(known.ShownSpread()))
	}
	if known.LacksSteps() {
		warnings = warnings.With(wording.LacksSteps())
	}
	switch hidden, isHidden := known.HiddenGrowth(); {
	case isHidden:
		warnings = warnings.With(wording.HidesGrowth(hidden))
	case known.RisesWithSteps():
		warnings = warnings.With(wording.RisesWithSteps(known.Group.Workload))
	case known.WritesSamples():
		warnings = warnings.With(wording.WritesSamples())
	}
	return warnings.With(ListLimitWarnings(known)...).With(describeAllocatorHabits(known)...)
}
