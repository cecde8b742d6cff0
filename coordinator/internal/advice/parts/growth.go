package parts

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
)

// After a job has grown, its new runs lie beside old ones until all are measured again. Read as one job, they show
// jumps and bends that neither has, and whatever rests on them includes some of the growth already. So an answer that
// is out of date goes by the last formula from before the growth, and gets the growth once.

// ListIncreases returns those that some of a job's results do not include.
func (f *Fleet) ListIncreases(known *facts.Knowledge) cover.IncreaseList {
	return f.OnDriver(known, known.Group.Driver).IncreasesSince(known.OldestRun())
}

// FindFitBeforeGrowth returns the job's last finished fit from before it has grown, by preference under its own kind of
// quota. It is nil if the job has not grown, and as long as its runs and memory models are all the old ones.
func (f *Fleet) FindFitBeforeGrowth(known *facts.Knowledge) (before *facts.Fit) {
	grown := findFirstGrowth(f.ListIncreases(known))
	if grown == 0 {
		return nil
	}
	for _, current := range known.Fits() {
		isBetter := before == nil || current.Key.QuotaKind == known.Kind
		if isBetter && current.Group().Torch == known.MeasuredTorch {
			before = cmp.Or(f.FindFitBefore(current, grown), before)
		}
	}
	hasNewRun := known.Summary.NewestRun() >= grown
	if before == nil || (!hasNewRun && known.HasModelsOf(before)) {
		return nil
	}
	return before
}

// findFirstGrowth returns the raft index of the first among some increases that is inside the allocator, or 0.
func findFirstGrowth(increases cover.IncreaseList) (first uint64) {
	for _, increase := range increases {
		if increase.Workload != "" {
			first = facts.Lowest(first, increase.Index)
		}
	}
	return first
}
