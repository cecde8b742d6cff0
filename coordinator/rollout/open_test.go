package rollout

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestOpenRolloutsAreCountedOncePerView(t *testing.T) { synctest.Test(t, scrapeOpenRollouts) }

func scrapeOpenRollouts(t *testing.T) {
	term, metrics := newTerm(t)
	scrape := func() map[string]float64 {
		families, err := metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		open := map[string]float64{}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "oomfleet_rollouts_open" {
					open[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
				}
			}
		}
		return open
	}
	counts, release := 0, make(chan struct{})
	term.CountOpenWith(func(context.Context, registry.View) (map[string]int, bool) {
		<-release
		counts++
		return map[string]int{"change": counts}, true
	})
	if open := scrape(); len(open) != 0 {
		t.Errorf("before the first count has ended: %v", open)
	}
	close(release)
	for range 3 {
		if open := scrape(); !maps.Equal(open, map[string]float64{"change": 1, "unknown": 0}) {
			t.Errorf("%v", open)
		}
	}
	add := &registry.AddSweep{ID: "s", Origin: proto.OriginMeasured, Cells: []proto.Cell{{GPU: gpu, Driver: driver, SeqLen: 1}}}
	if _, err := term.Registry.Propose(t.Context(), registry.Command{Version: registry.CommandVersion, AddSweep: add}); err != nil {
		t.Fatal(err)
	}
	if open := scrape(); open["change"] != 2 {
		t.Errorf("after the registry has changed: %v", open)
	}
}
