package raises_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// raise applies all raises to the result at length 100, for a part that has some driver. It returns the cap, the
// reserve and the codes of the warnings.
func raise(t *testing.T, view registry.View, driver string) string {
	fleet := &parts.Fleet{Reader: facts.Reader{View: view, Index: &facts.Index{}}, Pools: &parts.PoolCache{}}
	table := fleet.TableOf(viewtest.Origin, viewtest.Group())
	situation := fleet.Open(table, facts.Settings{Kind: proto.QuotaAllocator})
	question := answer.Question{Origin: viewtest.Origin, Kind: proto.QuotaAllocator}
	place := boundary.Placement{IsOnMeasuredGPU: true}
	finder, err := boundary.Open(fleet, situation, question, place, models.Tools{Cache: &models.Cache{}})
	if err != nil {
		t.Fatal(err)
	}
	part := parts.Part{Driver: parts.Driver{Version: driver}}
	query := finder.Ask(facts.Size{SeqLen: 100, Batch: 1}, models.Options{})
	f, err := raises.Find(raises.Input{Query: query, Part: part}, raises.StandIn)
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("%d %d", f.AllocatorCap/proto.MiB, f.Reserve/proto.MiB)
	for _, reason := range f.Warnings.Without(warning.Remark).Reasons() {
		text += " " + string(reason.Code)
	}
	return text
}

// A cap is the need and 1 %. The reserve adds 700 MiB outside the allocator, and a margin of 16 MiB for those.
func TestEachRaise(t *testing.T) {
	const own, next = viewtest.Driver, "590.1"
	cell := viewtest.Measured(100, 1000)
	other := viewtest.Measured(200, 2000)
	alone := viewtest.View(cell)
	for _, row := range []struct {
		name   string
		view   registry.View
		driver string
		want   string
	}{
		{"only the margins", alone, own, "1010 1726"},
		{
			"a run of the size with 200 MiB more",
			viewtest.View(cell.With(viewtest.Run{Tensors: 1100})), own, "1212 1928 high_run",
		},
		{
			"but not one at another swept size",
			viewtest.View(cell, other.With(viewtest.Run{Tensors: 2100})), own, "1010 1726",
		},
		{
			"a cap above the boundary that has failed",
			viewtest.View(cell.With(viewtest.Run{Cap: 1098, IsOutOfMemory: true})), own, "1112 1828 high_run",
		},
		{"a job that has grown by 300 MiB", viewtest.WithGrowth(alone, 300), own, "1310 2026 out_of_date"},
		{
			"one GPU whose context is 64 MiB larger",
			viewtest.WithGPUs(alone, viewtest.GPU{}, viewtest.GPU{MoreContext: 64}), own, "1010 1790",
		},
		{
			"the same on every GPU, so that measuring again would help",
			viewtest.WithGPUs(alone, viewtest.GPU{MoreContext: 64}), own, "1010 1790 out_of_date",
		},
		{
			"a driver under which another size held 48 MiB more outside",
			viewtest.View(cell, other, other.Under(next, 48)), next, "1010 1774",
		},
		{"no saving under another driver", viewtest.View(cell, other, other.Under(next, -48)), next, "1010 1726"},
	} {
		if got := raise(t, row.view, row.driver); got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}
