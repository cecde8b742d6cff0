package cover

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Likeness is all that a Pool reads of a measurement, if its job, GPU model and driver are given. Of two that are
// alike, the older is outdated whenever the newer is, and nothing else differs. So many cells need only few checks.
type Likeness struct {
	isMeasured, isSwept bool
	run                 Run
	// torch is the version that its cell names.
	torch string
	era   int
}

// Likeness returns that of a measurement, which may be nil.
func (m *Measurement) Likeness(eras Eras) Likeness {
	if m == nil {
		return Likeness{}
	}
	era, _ := slices.BinarySearch(eras, m.Since+1)
	return Likeness{isMeasured: true, isSwept: m.IsSwept, run: m.Run, torch: m.Cell.Torch, era: era}
}

// Eras are the raft indexes of the increases outside the allocator, in order. The measurements between two of them
// have the same Run.OutsideIncrease. Only release 0.6.0 stored such increases, so most fleets have none.
type Eras []uint64

// With returns the eras with those of some more increases.
func (e Eras) With(increases IncreaseList) Eras {
	for _, i := range increases {
		if i.Workload == "" {
			e = lists.AddNew(e, i.Index)
		}
	}
	return slices.Sorted(slices.Values(e))
}
