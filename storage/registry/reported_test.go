package registry

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func reportSweep(id string, seqLen int) Command {
	c := sweep(id, seqLen)
	c.AddSweep.Reported = &ReportedSize{Limit: proto.GiB}
	return c
}

func newReportedLog(t *testing.T) *log {
	l := newLog(t)
	l.apply(sweep("first", 128))
	l.measure(128, proto.GiB)
	l.apply(reportSweep("reported", 200))
	l.measure(200, 3*proto.GiB)
	return l
}

func TestAReportedCellStaysAsLongAsAMatrixOfItsJob(t *testing.T) {
	l := newReportedLog(t)
	l.apply(sweep("second", 128))
	l.retract(Retract{Sweeps: []proto.MatrixID{"first"}})
	l.wantReport("reported", SweepSettled, 3*proto.GiB)
	l.retract(Retract{Sweeps: []proto.MatrixID{"second"}})
	if v := l.View(); len(v.Sweeps) > 0 || v.Records.Len() > 0 {
		t.Errorf("after the last matrix, %d sweeps and %d cells are left", len(v.Sweeps), v.Records.Len())
	}
}

func TestAReportedCellIsMeasuredAgainWithItsMatrix(t *testing.T) {
	l := newReportedLog(t)
	l.apply(remeasure("again", 128))
	if got := l.inForce(200); got != 3*proto.GiB {
		t.Errorf("until it has run again, its boundary is %s", got)
	}
	l.measure(200, 2*proto.GiB)
	l.wantReport("reported", SweepSettled, 2*proto.GiB)
}
