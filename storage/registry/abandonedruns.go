package registry

import (
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// KeepAbandoned returns those of a cell's runs that are left of measurements after r, which were cancelled or have
// failed.
func (r *Record) KeepAbandoned(runs []CountedRun) []CountedRun {
	return lists.Keep(runs, func(run CountedRun) bool {
		isCarried := run.Sweep != ""
		return isCarried && len(r.Runs) > 0 && run.Index > r.Runs[0].Index
	})
}

// SpreadTo returns by how much another carried run's tensors exceed this one's. It is 0 unless this one has passed, and
// both are of one measurement.
func (run CountedRun) SpreadTo(high CountedRun) proto.Bytes {
	hasPassed := run.IsRecording || run.PassedUnder > 0 || run.PassedQuota
	isSameMeasurement := high.Sweep == run.Sweep && high.Torch == run.Torch
	if !hasPassed || run.Allocated == 0 || !isSameMeasurement {
		return 0
	}
	return max(0, high.Allocated-run.Allocated)
}

// findWidestPair returns a run that passed and the run of the same measurement whose tensors exceed its by the most. It
// returns none if they all agree. Commands in the log depend on it.
func findWidestPair(runs []CountedRun) (pair []CountedRun) {
	widest := Tolerance
	for _, low := range runs {
		for _, high := range runs {
			if spread := low.SpreadTo(high); spread > widest {
				widest = spread
				pair = []CountedRun{low, high}
			}
		}
	}
	return pair
}
