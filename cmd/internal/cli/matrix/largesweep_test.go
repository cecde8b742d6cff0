package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheStatusOfALargeSweepFitsAScreen(t *testing.T) {
	const size = 2000
	r := proto.Report{State: "running", Origin: proto.OriginMeasured}
	for i := range size {
		c := proto.CellReport{GPU: "H200", Driver: "1", SeqLen: i + 1, Batch: 1, State: proto.CellPending}
		r.Cells = append(r.Cells, c)
	}
	var short, whole strings.Builder
	new(app).writeStatus(&short, sweepStatus{Report: r}, cellQuotas{})
	(&app{explain: true}).writeStatus(&whole, sweepStatus{Report: r}, cellQuotas{})
	if strings.Count(short.String(), "\n") > 70 || !strings.Contains(squeeze(short.String()), "50 of the 2000 cells") {
		t.Errorf("the status is:\n%.5000s", &short)
	}
	if strings.Count(whole.String(), "\n") < size {
		t.Error("--explain leaves cells out")
	}

	r.Cells[7].Boundary.Boundary = proto.GiB
	if shown := new(app).chooseCells(r.Cells); len(lists.Keep(shown, hasBoundary)) != 1 {
		t.Error("the only result is not shown")
	}
}
