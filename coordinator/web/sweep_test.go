package web_test

import (
	"html"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// manyCells are the lengths 2000 to 2099, at one batch after the other.
func manyCells() (cells []proto.Cell) {
	for i := range 600 {
		c := cell(2000 + i%100)
		c.Batch += i / 100
		cells = append(cells, c)
	}
	return cells
}

func TestLargeSweepIsFoldedAndHidesNoFailure(t *testing.T) {
	n, cells := newNode(t, false), manyCells()
	n.sweep("large", cells...)
	n.settle(cells[0], 3*proto.GiB)
	n.settle(cells[1], 0)
	n.settle(cells[2], proto.GiB)
	for _, c := range cells[550:] {
		n.settle(c, 0)
	}
	body := n.shows("/sweeps/s1", `failed"><a href="?from=2000&amp;to=2002"`, "3072 MiB", "2003–2005", "/cells/"+string(cells[99].ID()), "11 more failed")
	if rows := strings.Count(body, `scope="row"`); rows != 34 {
		t.Errorf("100 lengths in threes make %d rows", rows)
	}
	n.shows("/sweeps/s1?from=2000&to=2002", "Show all", string(cells[0].ID()), "3072 MiB", string(cells[1].ID()), string(cells[2].ID()), "1024 MiB")
	if lines := strings.Count(n.shows("/sweeps/s1?format=csv"), "\n"); lines != len(cells)+1 {
		t.Errorf("the table has %d lines", lines)
	}
	n.shows("/cells/"+string(cells[1].ID())+"?sweep=s1", "it crashed", "not known", "None.", "Back to the sweep")
}

func TestMatrixSweptAgainIsCompared(t *testing.T) {
	n, before, after := newNode(t, false), cell(128), cell(128)
	after.Driver = "590.1"
	n.add("old", "nightly", before)
	n.settle(before, proto.GiB)
	n.shows("/compare", "No matrix was swept on two cards")
	n.add("new", "nightly", after)
	n.settle(after, 2*proto.GiB)
	n.shows("/compare", "<h1>Driver 580.1 to 590.1", "Raise the cap of L128 B1 from 1036 to 2070 MiB")
}

func TestQueuedCellIsNotSaidToRun(t *testing.T) {
	n, c := newNode(t, false), cell(128)
	n.sweep("queued", c)
	n.apply(registry.Command{Issue: &registry.Issue{Seen: n.View().AppliedIndex, Requests: []registry.IssueRequest{
		{Key: registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()}, Kind: proto.TaskRecord, TimeoutSeconds: 60}}}})
	n.shows("/sweeps/s1", "· 1 queued ", "1 cell waits for an agent", "</span> queued<")
	n.shows("/cells/"+string(c.ID())+"?sweep=s1", "</span> queued<")
	n.shows("/sweeps/s1?format=csv", ",running,")
}

func TestTooLargePredictionIsMarked(t *testing.T) {
	n, c := newNode(t, false), cell(2000)
	n.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s1", Name: "long", Origin: proto.OriginSimulated, Cells: []proto.Cell{c}, Source: "matrix",
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone, Max: 130 * proto.GiB}}})
	n.apply(registry.Command{Settle: &registry.Settle{Key: registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()}, Settlement: registry.Settlement{
		State: proto.CellPredicted, Boundary: proto.Boundary{Boundary: 309 * proto.GiB, LowestPass: 309 * proto.GiB, FailBands: []proto.Band{}}}}})
	n.shows("/sweeps/s1", "needs more than quota.max", "316416 MiB, too large")
	n.shows("/cells/"+string(c.ID())+"?sweep=s1", "needs more than quota.max")
}

func TestAnswerBeyondTheCardSaysSo(t *testing.T) {
	n, _ := newFleet(t)
	c := quotatest.Cell(4000, 1, 0)
	n.add("long", "long", c)
	n.settle(c, 309*proto.GiB)
	for _, path := range []string{"/", "/saves"} {
		n.shows(path+"?seq_len=4000", "This does not fit the NVIDIA H200")
	}
}

func TestCancelledSweepIsNotFinished(t *testing.T) {
	n := newNode(t, false)
	n.sweep("stopped", cell(128), cell(256))
	n.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "s1"}})
	n.shows("/", "cancelled", "0 of 2 cells")
	n.shows("/sweeps", "cancelled", "0 of 2")
	n.shows("/sweeps/s1", "Simulated", "0 of 2 cells", "tested (by simulated runs")
}

func TestSweepSaysHowDriversDiffer(t *testing.T) {
	n, before, after := newNode(t, false), cell(128), cell(128)
	after.Driver = "590.1"
	n.sweep("two", before, after)
	n.settle(before, proto.GiB)
	n.settle(after, proto.GiB+2*proto.MiB)
	n.shows("/sweeps/s1", "against 580.1: boundaries &#43;2 MiB, whole process not compared", "1026 MiB")
}

func TestACellWithoutAResultHasNoAmountsInTheCSV(t *testing.T) {
	n := newNode(t, false)
	n.sweep("three", cell(128), cell(256), cell(384))
	n.settle(cell(128), proto.GiB)
	n.settle(cell(256), 0)
	for _, want := range []string{",bisected,1073741824,1073741824,,,", ",failed,,,,,it crashed", ",pending,,,,,"} {
		n.shows("/sweeps/s1?format=csv", want)
	}
}

func TestASweepWithoutAnAgentNeedsAction(t *testing.T) {
	n := newNode(t, false)
	n.sweep("stuck", cell(128))
	n.shows("/sweeps?action=needed", "1 row", "waits for an agent")
	n.settle(cell(128), proto.GiB)
	n.shows("/sweeps?action=needed", "0 rows")
}

func TestSweepsNeedActionIfHomeWarnsOfThem(t *testing.T) {
	failed := health.FailedCells([]health.FailedCell{{Sweep: "embed-1", At: time.Now()}}, time.Now())[0]
	outdated := health.OutdatedSweeps([]health.Sweep{{Matrix: proto.MatrixRef{Name: "dock", ID: "dock-1"}}})[0]
	changed := health.New(health.JobChanged, "fold", "its job has changed", "").Concerning("fold")
	n := nodeWithFindings(t, failed, outdated, changed)
	for i, id := range []string{"embed-1", "embed-2", "dock-1", "fold-1", "fold-2", "fine-1"} {
		name, _, _ := strings.Cut(id, "-")
		n.add(proto.MatrixID(id), name, cell(100+i))
		n.settle(cell(100+i), proto.GiB)
	}

	n.shows("/health") // it waits for the first round of checks, which the list would not on a slow machine
	n.shows("/sweeps?action=needed&sort=id", "3 rows, out of 6",
		"dock-1", "not trusted", "embed-1", "cells failed", "fold-2", "job changed")
}

func TestASweepsPageHasTheStandingOfTheAPI(t *testing.T) {
	n := newNode(t, false)
	n.sweep("broken", cell(128))
	n.settle(cell(128), 0)
	standing, err := n.client().Standing(t.Context(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	page := n.shows("/sweeps/s1", html.EscapeString(standing.Headline()))
	if standing.Trusted || strings.Contains(page, ` good">`) {
		t.Errorf("a sweep without a result has the standing %+v, and the page:\n%s", standing, page)
	}
}

func TestTheRowOfASweepThatOverflowsSaysNotTrusted(t *testing.T) {
	n := newNode(t, false)
	on := oldH200
	large := cell(4000)
	large.Driver = on.driver
	n.apply(addGPU(proto.OriginSimulated, on))
	n.sweep("large", large)

	key := registry.Key{Origin: proto.OriginSimulated, Cell: large.ID()}
	requests := []registry.IssueRequest{{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: 60}}
	n.apply(registry.Command{Issue: &registry.Issue{Seen: n.View().AppliedIndex, Requests: requests}})
	task := n.View().Records.Get(key).Open[0].Task
	n.apply(registry.Command{TakeResult: &registry.TakeResult{Result: proto.Result{
		Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin,
		Kind: task.Kind, Agent: "sim-1", Stack: on.versions(), Card: proto.Card{Total: on.total},
		Outcome: proto.OutcomeOOMDevice,
	}}})
	if page := n.shows("/sweeps"); strings.Contains(page, "not trusted") {
		t.Errorf("a sweep that is still running has a verdict:\n%s", page)
	}

	failed := registry.Settlement{State: proto.CellFailed, Reason: "needs more memory than the card has"}
	n.apply(registry.Command{Settle: &registry.Settle{Key: key, Runs: 1, Settlement: failed}})
	n.shows("/sweeps/s1", "not trusted", "none of its cells fits the GPU")
	n.shows("/sweeps", `href="/sweeps/s1">not trusted`, "1 failed")
}
