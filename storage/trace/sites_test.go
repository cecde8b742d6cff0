package trace_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// The sums are those of the same files read by Python's own pickle.
func TestSitesAtPeak(t *testing.T) {
	for name, want := range map[string]map[string]proto.Bytes{
		"gpt2-256-oom3000":   {"gpt2:189": 1399683108, "gpt2:191": 995518464, "gpt2:182": 497759232, "gpt2:186": 8192, "none": 33554432},
		"gpt2-256-late":      {"gpt2:189": 1399666692, "gpt2:191": 995518464, "gpt2:186": 8192, "gpt2:190": 4, "none": 445259776 + 497759232}, // weights came before
		"gnn-100-expandable": {},
	} {
		r, err := trace.Open("snapshot/testdata/"+name+".pickle.gz", trace.MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]proto.Bytes{}
		peak, _ := allocator.FindPeak(r.Events, 0)
		for _, i := range allocator.FindLive(r.Events[:peak]) {
			line := "none"
			if site := r.SiteAt(i); site != nil {
				line = fmt.Sprintf("%s:%d", site.From.Function, site.From.Line)
			}
			if r.HasStacks() {
				got[line] += proto.Bytes(r.Events[i].Size)
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
