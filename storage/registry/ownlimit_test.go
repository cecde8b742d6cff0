package registry

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestASharedCellFailsOnlyForTheSweepWhoseMaxItExceeds(t *testing.T) {
	record := &Record{Key: Key{Cell: "c"}, Sweeps: []proto.MatrixID{"open", "enough", "low"},
		Settled: &Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: 12 * proto.GiB}}}
	view := View{Sweeps: map[proto.MatrixID]*Sweep{}}
	view.Records = view.Records.With(record)
	for id, most := range map[proto.MatrixID]proto.Bytes{"open": 0, "enough": 12 * proto.GiB, "low": 10 * proto.GiB} {
		view.Sweeps[id] = &Sweep{ID: id, Cells: []proto.CellID{"c"}, Search: proto.Search{Max: most}}
	}
	for _, id := range []proto.MatrixID{"open", "enough"} {
		report, _ := view.Report(id)
		if report.Counts.Certified != 1 || report.Cells[0].Boundary.Boundary != 12*proto.GiB {
			t.Errorf("sweep %s has %+v", id, report.Cells[0])
		}
	}
	report, _ := view.Report("low")
	row := report.Cells[0]
	if report.Counts.Failed != 1 || row.State != proto.CellFailed || !strings.Contains(row.Reason, "quota.max") {
		t.Errorf("the counts are %+v, and the cell is %+v", report.Counts, row)
	}
}
