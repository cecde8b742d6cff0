package matrix

import (
	"fmt"
	"slices"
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
	if shown := new(app).chooseCells(r.Brief()); len(lists.Keep(shown, hasBoundary)) != 1 {
		t.Error("the only result is not shown")
	}
}

func TestABriefReportGivesTheScreenTheSameCounts(t *testing.T) {
	const size = 3000
	r := proto.Report{State: "running", Origin: proto.OriginMeasured}
	for i := range size {
		c := proto.CellReport{GPU: "H200", Driver: "1", SeqLen: i + 1, Batch: 1, State: proto.CellRunning}
		switch {
		case i == 1234:
			c.State = proto.CellFailed
			c.Reason = "it crashed"
		case i%3 == 0:
			c.State = proto.CellCancelled
			c.Reason = "nobody wants it"
		}
		r.Cells = append(r.Cells, c)
	}

	brief := r.Brief()
	if len(brief.Cells) > 100 || len(brief.Cells)+brief.Omitted.Cells != size {
		t.Errorf("it has %d cells, and omits %d", len(brief.Cells), brief.Omitted.Cells)
	}
	if got, want := describeCellReasons(brief), describeCellReasons(r); !slices.Equal(got, want) {
		t.Errorf("the reasons are %q, want %q", got, want)
	}
	if got, want := len(inWork(brief))+brief.Omitted.InWork, len(inWork(r)); got != want {
		t.Errorf("%d cells are in work, want %d", got, want)
	}
	var screen strings.Builder
	new(app).writeStatus(&screen, sweepStatus{Report: brief}, cellQuotas{})
	if !strings.Contains(squeeze(screen.String()), "50 of the 3000 cells") {
		t.Errorf("the status is:\n%s", &screen)
	}

	for i := range r.Cells {
		r.Cells[i].Reason = fmt.Sprint("it needs ", i, " MiB")
	}
	lines := describeCellReasons(r.Brief())
	others := fmt.Sprint(size-(len(lines)-1), " other cells")
	if len(lines) > 100 || !strings.Contains(lines[len(lines)-1], others) {
		t.Errorf("with a reason for each cell, there are %d lines, which end in %q", len(lines), lines[len(lines)-1])
	}
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "1 cell failed") }) {
		t.Error("the failure is left out")
	}
}
