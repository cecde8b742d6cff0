//go:build long

package oracle

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAReportAfterGrowthBeginsWithTheCapsThatUsersWereGiven(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	old := toyfleet.Matrix{Name: "old", Axes: "seq_len: [40, 56, 80]"}
	before := r.SweepToy(old)
	given := map[string]proto.Bytes{}
	for _, length := range []int{40, 56, 80} {
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: length, Batch: 1})
		r.Must(err)
		given[fmt.Sprintf("L%d B1", length)] = a.AllocatorCap
	}

	r.Toy.Activations = proto.MiB * 3 / 2
	r.SweepToy(toyfleet.Matrix{Name: "other", Axes: "seq_len: [55, 96]"}) // its anchor shows the growth at length 80
	old.Remeasure = true
	after := r.SweepToy(old)

	sweeps := url.Values{"before": {string(before)}, "after": {string(after)}}
	found, err := connect(r).client.CompareSweeps(t.Context(), sweeps)
	r.Must(err)
	if len(found.Report.Limits) != len(given) {
		t.Fatalf("the report has the rows %+v", found.Report.Limits)
	}
	for _, row := range found.Report.Limits {
		if row.Before.Cap != given[row.Cell] || !row.ChangeCap || !row.CapFails {
			t.Errorf("the cap of %s was %s, and its row is %+v", row.Cell, given[row.Cell], row)
		}
	}
}
