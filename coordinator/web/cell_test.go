package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func recordOf(n *node, c proto.Cell) *registry.Record {
	return n.View().Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()})
}

func TestACellListsItsTestRuns(t *testing.T) {
	n, _ := newFleet(t)
	c := quotatest.Cell(384, 1, 0)
	for _, query := range []string{"?sweep=rollout", "?origin=simulated"} {
		path := "/cells/" + string(c.ID()) + query
		n.shows(path, "recording without a quota", "its recording")
		n.shows(path, "test run under 11014 MiB</th>\n<td data-label=\"Outcome\">fitted", "?quota=11014")
		n.shows(path, "test run under 11012 MiB</th>\n<td data-label=\"Outcome\">ran out of memory", "?quota=11012")
	}
}

func TestACellWithoutARecordingLeadsToThoseOfItsPrediction(t *testing.T) {
	n, _ := newFleet(t)
	recorded := recordOf(n, quotatest.Cell(128, 1, 0)).Recording().Trace.Digest
	expandable := quotatest.Cell(128, 1, 0)
	between := quotatest.Cell(200, 1, 0)
	expandable.Env = map[string]string{allocator.EnvConf: "expandable_segments:True"}
	n.add("more", "more", expandable, between)
	predict := func(c proto.Cell, p proto.Prediction) string {
		p.Boundary = proto.Boundary{Boundary: 9 * proto.GiB, LowestPass: 9 * proto.GiB}
		n.apply(registry.Command{SetPrediction: &registry.SetPrediction{Key: recordOf(n, c).Key, Prediction: p}})
		return "/cells/" + string(c.ID()) + "?sweep=more"
	}

	path := predict(expandable, proto.Prediction{Trace: recorded})
	n.shows(path, "another cell’s recording", fmt.Sprintf(`href="/runs/%s">esmfold`, recorded), "L128 B1<")
	n.shows(n.follow(path, "See the run"), `value="expandable_segments:True" selected`)

	for _, model := range n.View().Programs {
		page := n.shows(predict(between, proto.Prediction{Program: model.Digest}), "memory model", "L128 B1", "L320 B1")
		if got := strings.Count(page, `href="/runs/`); got != len(model.Inputs) {
			t.Errorf("the page leads to %d of the model's %d recordings", got, len(model.Inputs))
		}
	}
}

func TestACellListsTheRunsOfItsOwnSweep(t *testing.T) {
	f := newEmptyFleet(t)
	cells := cellsOn(rtx6000, "embed", 100)
	f.submit(registry.AddSweep{ID: "first", Cells: cells}, rtx6000)
	f.submit(registry.AddSweep{ID: "again", Cells: cells, Remeasure: true}, stack{})
	path := "/cells/" + string(cells[0].ID())
	f.shows(path+"?sweep=first", "recording without a quota")
	f.shows(path+"?sweep=again", "<h2>Runs</h2>", "None.")
}
