package registry

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestExcessOfFurtherRecordings(t *testing.T) {
	const settledAt = 10
	recorded := func(index uint64, allocated, reserved proto.Bytes) Run {
		meters := proto.Meters{PeakAllocated: &allocated, PeakReserved: &reserved}
		return Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Index: index, Meters: meters}
	}
	own := recorded(1, 1000, 1200)
	filled := Run{Kind: proto.TaskRecord, Outcome: proto.OutcomeOOMDevice, Index: 11, Card: proto.Card{Total: 8000}}
	for name, c := range map[string]struct {
		runs []Run
		want proto.Bytes
	}{
		"one recording":                  {[]Run{own}, 0},
		"an equal and a lower one":       {[]Run{own, recorded(11, 1000, 1200), recorded(12, 900, 900)}, 0},
		"a higher one among equal ones":  {[]Run{own, recorded(11, 1300, 1400), recorded(12, 1000, 1200)}, 300},
		"the same tensors, more cached":  {[]Run{own, recorded(11, 1000, 1700)}, 500},
		"one that filled the card":       {[]Run{own, filled}, 7000},
		"the first of a predicted cell":  {[]Run{recorded(11, 1400, 2000)}, 400},
		"a predicted cell that was true": {[]Run{recorded(11, 1000, 2000)}, 0},
	} {
		r := Record{Runs: c.runs, Settled: &Settlement{Index: settledAt}}
		r.Prediction = &proto.Prediction{PeakAllocated: 1000}
		if got := r.Excess(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
