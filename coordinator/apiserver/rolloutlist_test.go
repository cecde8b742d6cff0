package apiserver_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// swept is a GPU model and driver, with the boundary that its cells settle on.
type swept struct {
	gpu, driver string
	boundary    proto.Bytes
}

// sweepOn adds a sweep and settles the cells that have no result.
func (c *cluster) sweepOn(id proto.MatrixID, remeasure bool, stacks ...swept) {
	c.Helper()
	var cells []proto.Cell
	var boundaries []proto.Bytes
	for _, on := range stacks {
		for _, n := range []int{64, 96, 128, 160} {
			cells = append(cells, cell(n, func(c *proto.Cell) { c.GPU, c.Driver, c.Workload.Name = on.gpu, on.driver, "mine:run" }))
			boundaries = append(boundaries, on.boundary)
		}
	}
	c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Name: "nightly", Origin: proto.OriginMeasured, Cells: cells, Source: "matrix", Remeasure: remeasure,
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
	for i, each := range cells {
		if c.machine.View().Records.Get(registry.Key{Origin: proto.OriginMeasured, Cell: each.ID()}).Settled == nil {
			c.record(proto.OriginMeasured, each, proto.Digest(strings.Repeat("a", 64)))
			c.settle(proto.OriginMeasured, each, registry.Settlement{State: proto.CellCertified,
				Boundary: proto.Boundary{Boundary: boundaries[i], LowestPass: boundaries[i], BandsKnown: true}})
		}
	}
}

// wantRollouts checks the list of rollouts, each as "sweep model action open".
func (c *cluster) wantRollouts(client *api.Client, want ...string) {
	c.Helper()
	list, err := client.Rollouts(c.Context())
	var got []string
	for _, r := range list.Rollouts {
		got = append(got, fmt.Sprint(r.Sweep.ID, " ", diff.ShortGPU(r.GPU), " ", r.Action, " ", r.Open))
	}
	if err != nil || !slices.Equal(got, want) {
		c.Errorf("the rollouts are %q, want %q: %v", got, want, err)
	}
}

const smallCard = "NVIDIA L4"

func TestASweepOfSeveralModelsHasARolloutForEach(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	old := []swept{{card, "580.1", 7 * proto.GiB}, {smallCard, "570.1", 7 * proto.GiB}}
	c.sweepOn("first", false, old...)
	c.sweepOn("again", false, old...)
	c.wantRollouts(client) // neither model replaces the other
	upgraded := []swept{{card, "590.1", 8 * proto.GiB}, {smallCard, "590.1", 7 * proto.GiB}}
	c.sweepOn("new", false, upgraded...)
	c.wantRollouts(client, "new L4 none false", "new H200 change true")
	d, err := client.CompareSweeps(t.Context(), url.Values{"after": {"new"}, "after_gpu": {"L4"}})
	if err != nil || d.Before.GPU != smallCard || d.Before.Driver != "570.1" {
		t.Errorf("%+v, %v", d.Before, err)
	}
	c.sweepOn("twice", false, upgraded...)
	c.wantRollouts(client, "twice L4 none false", "twice H200 change false", "new L4 none false", "new H200 change true")
}

func TestAnAcknowledgedRolloutOpensAgainWhenItGetsWorse(t *testing.T) {
	c := newCluster(t)
	leader, follower := c.serve("n1", nil), c.serve("n2", nil)
	client := c.client(follower)
	c.sweepOn("old", false, swept{card, "580.1", 7 * proto.GiB})
	c.sweepOn("new", false, swept{card, "590.1", 8 * proto.GiB})
	c.judge(client, "new")
	c.wantRollouts(client, "new H200 change true")
	for range 2 {
		if done, err := client.Acknowledge(t.Context(), "new"); err != nil || len(done.Rollouts) != 1 || done.Rollouts[0].Open {
			t.Fatalf("%+v, %v", done, err)
		}
	}
	c.wantRollouts(client, "new H200 change false")
	c.request("POST", leader.URL+"/v1/sweeps/old/acknowledge", "").wantProblem(t, 409, api.CodeRefused, "has no rollout")
	c.request("POST", leader.URL+"/v1/sweeps/none/acknowledge", "").wantProblem(t, 404, api.CodeNotFound, "no such sweep")

	// A sweep with more test runs reopens a cell, which then fails.
	worse := cell(160, func(c *proto.Cell) { c.Driver, c.Workload.Name = "590.1", "mine:run" })
	c.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "more", Name: "more", Origin: proto.OriginMeasured, Cells: []proto.Cell{worse}, Source: "matrix",
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyAll}}})
	c.wantRollouts(client, "new H200 change false")
	c.settle(proto.OriginMeasured, worse, registry.Settlement{State: proto.CellFailed, Reason: "it crashed"})
	c.wantRollouts(client, "new H200 change true")
	if _, err := client.Acknowledge(t.Context(), "new"); err != nil {
		t.Fatal(err)
	}
	c.wantRollouts(c.client(c.serve("n3", nil)), "new H200 change false")
}

func TestMeasuringAgainIsComparedWithTheOldResults(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	recommended := func() proto.Bytes {
		r, err := client.Quota(t.Context(), url.Values{"seq_len": {"64"}, "workload": {"mine:run"}, "driver": {"580.1"}})
		if err != nil {
			t.Fatal(err)
		}
		return r.AllocatorCap
	}
	c.sweepOn("older", false, swept{card, "570.1", 7 * proto.GiB})
	c.sweepOn("first", false, swept{card, "580.1", 7 * proto.GiB})
	c.sweepOn("again", false, swept{card, "580.1", 0})
	d, err := client.CompareSweeps(t.Context(), url.Values{"before": {"first"}, "after": {"again"}})
	if err != nil || !strings.Contains(d.Report.Conclusion, "--remeasure") {
		t.Errorf("results compared with themselves: %+v, %v", d.Report.Lead, err)
	}
	old := recommended()
	c.sweepOn("firmware", true, swept{card, "580.1", 8 * proto.GiB})
	d = c.judge(client, "firmware")
	if l := d.Report.Limits[0]; d.Before.Sweep.ID != "again" || l.Before.Cap != old || l.After.Cap != recommended() || !l.CapFails {
		t.Errorf("against %s: %+v, want the old cap %v", d.Before.Sweep.ID, l, old)
	}
	c.wantRollouts(client, "firmware H200 change true")
}

func TestTheReportNamesTheHostOfAnOfflineGPU(t *testing.T) {
	c := newCluster(t)
	stopped := registry.Sighting{ID: "gpu-1", Host: "node-7", Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: card, Driver: "590.1"}, Seen: time.Now()}
	c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{stopped}}})
	client := c.client(c.serve("n1", nil))
	c.sweepOn("old", false, swept{card, "580.1", 7 * proto.GiB})
	c.sweepOn("new", false, swept{card, "590.1", 7 * proto.GiB})
	r := c.judge(client, "new").Report
	if text := fmt.Sprint(r.Sections); strings.Count(text, ", on node-7.") != 2 || r.Nodes == nil || r.Nodes.Upgraded != 1 {
		t.Errorf("%s, %+v", text, r.Nodes)
	}
}
