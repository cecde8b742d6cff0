package raises_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// raise applies all raises to the result at length 100, for a part that has some driver. It returns the cap, the
// reserve and the codes of the warnings.
func raise(t *testing.T, fleet advicetest.Fleet, driver string) string {
	part := parts.Part{Driver: parts.Driver{Version: driver}}
	query := fleet.Ask(t, proto.QuotaAllocator, 100, 1)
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
	alone := advicetest.Swept(cell)
	for _, row := range []struct {
		name   string
		fleet  advicetest.Fleet
		driver string
		want   string
	}{
		{"only the margins", alone, own, "1010 1726"},
		{
			"a run of the size with 200 MiB more",
			advicetest.Swept(cell.With(viewtest.Run{Tensors: 1100}), other), own, "1212 1928 high_run",
		},
		{
			"twice as much if no other size shows that it is rare",
			advicetest.Swept(cell.With(viewtest.Run{Tensors: 1100})), own, "1412 2128 high_run",
		},
		{
			"but not one at another swept size",
			advicetest.Swept(cell, other.With(viewtest.Run{Tensors: 2100})), own, "1010 1726",
		},
		{
			"a cap above the boundary that has failed",
			advicetest.Swept(cell.With(viewtest.Run{Cap: 1098, IsOutOfMemory: true})), own, "1112 1828 high_run",
		},
		{"a job that has grown by 300 MiB", alone.WithGrowth(300), own, "1310 2026 out_of_date"},
		{
			"one GPU whose context is 64 MiB larger",
			alone.WithGPUs(viewtest.GPU{}, viewtest.GPU{MoreContext: 64}), own, "1010 1790",
		},
		{
			"the same on every GPU, so that measuring again would help",
			alone.WithGPUs(viewtest.GPU{MoreContext: 64}), own, "1010 1790 out_of_date",
		},
		{
			"a driver under which another size held 48 MiB more outside",
			advicetest.Swept(cell, other, other.Under(next, 48)), next, "1010 1774",
		},
		{"no saving under another driver", advicetest.Swept(cell, other, other.Under(next, -48)), next, "1010 1726"},
	} {
		if got := raise(t, row.fleet, row.driver); got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}
