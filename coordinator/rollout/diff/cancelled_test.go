package diff

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// cancel leaves some cells with their recordings, and without a result.
func cancel(cells []proto.CellReport) {
	for i := range cells {
		cells[i].State = proto.CellCancelled
		cells[i].Boundary = proto.Boundary{}
	}
}

func TestRecordingsOfCancelledCellsDecideNothing(t *testing.T) {
	before := sweep("a", "580", 600*mib, lengths()...)
	after := sweep("b", "590", 1000*mib, lengths()...)
	cancel(after.Cells[3:])
	d := compared(t, before, after, Options{})
	if d.Counts != (Counts{Changed: 3, NeedMore: 1}) || len(d.Report.Limits) != 3 {
		t.Errorf("with one cancelled cell: %+v, %s", d.Counts, d.Report.Conclusion)
	}

	cancel(after.Cells)
	d = compared(t, before, after, Options{})
	if d.Verdict != proto.VerdictNeedMore || !strings.HasPrefix(d.Report.Conclusion, "Nothing was compared") {
		t.Errorf("with only cancelled cells: %s, %s", d.Summary, d.Report.Conclusion)
	}
	d = compared(t, after, before, Options{})
	if d.Verdict != proto.VerdictNeedMore {
		t.Errorf("with cancelled cells on the earlier side: %s", d.Summary)
	}
}
