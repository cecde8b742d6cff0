package plan

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestASampleIsItsShareAndHasTheSmallestSize(t *testing.T) {
	cases := []struct{ cells, percent, want int }{{1, 1, 1}, {4, 10, 1}, {4, 50, 2}, {19, 7, 2}, {30, 100, 30}}
	for _, c := range cases {
		search := proto.Search{Certify: proto.CertifySample, SamplePercent: c.percent}
		sweep := &registry.Sweep{ID: "s", Search: search}
		for i := range c.cells {
			sweep.Cells = append(sweep.Cells, proto.CellID(fmt.Sprint(i, " of ", c.cells)))
		}
		sweeps := map[proto.MatrixID]*registry.Sweep{sweep.ID: sweep}
		var drawn []proto.CellID
		for _, id := range sweep.Cells {
			rec := &registry.Record{Key: registry.Key{Cell: id}, Search: search, Sweeps: []proto.MatrixID{sweep.ID}}
			if (samples{}).includes(sweeps, rec) {
				drawn = append(drawn, id)
			}
		}
		if len(drawn) != c.want || drawn[0] != sweep.Cells[0] {
			t.Errorf("%d %% of %d cells are %q, want %d with the first", c.percent, c.cells, drawn, c.want)
		}
	}
}
