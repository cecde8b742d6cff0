package registry

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestEarlierRunsCountWhileTheyExplainTheNewOne(t *testing.T) {
	recordings := func(peaks ...proto.Bytes) (runs []Run) {
		for _, peak := range peaks {
			meters := proto.Meters{PeakAllocated: &peak, PeakReserved: &peak}
			runs = append(runs, Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Meters: meters})
		}
		return runs
	}
	for name, c := range map[string]struct {
		// measurements has the peaks of each, the oldest first.
		measurements [][]proto.Bytes
		wantExcess   proto.Bytes
	}{
		"a job that does not vary has shrunk":   {[][]proto.Bytes{{1000, 1000}, {900}}, 0},
		"a run within the range":                {[][]proto.Bytes{{1000, 1200}, {1050}}, 150},
		"a run a little below it":               {[][]proto.Bytes{{1000, 1200}, {900}}, 300},
		"a run far below it":                    {[][]proto.Bytes{{1000, 1200}, {700}}, 0},
		"several measurements later":            {[][]proto.Bytes{{1000, 1200}, {1000}, {1300}, {1000}}, 300},
		"a job that has shrunk stays small":     {[][]proto.Bytes{{1000, 1200}, {700}, {700}}, 0},
		"larger weights come, and are gone too": {[][]proto.Bytes{{1000, 1200}, {5000}, {1000}}, 0},
	} {
		r := &Record{}
		for _, peaks := range c.measurements {
			r = &Record{Variation: r.findVariation(), Runs: recordings(peaks...)}
		}
		if got := r.Excess(); got != c.wantExcess {
			t.Errorf("%s: the excess is %d, want %d", name, got, c.wantExcess)
		}
	}
}
