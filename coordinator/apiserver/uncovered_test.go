package apiserver_test

import (
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// addUnmeasuredGPU adds node-1, whose agent has never found it idle.
func (c *cluster) addUnmeasuredGPU(driver string) {
	gpu := registry.Sighting{
		ID:     "gpu-1",
		Host:   "node-1",
		Origin: proto.OriginMeasured,
		Stack:  proto.Stack{GPU: card, Driver: driver},
		Card:   proto.Card{UUID: "GPU-1234"},
		Online: true,
		Seen:   time.Now(),
	}
	c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{gpu}}})
}

func TestSchedulersGetTheUncoveredGPUsAsFields(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.sweepOn("first", false, swept{card, "580", 7 * proto.GiB})
	item := proto.Coefficients{
		Origin:    proto.OriginMeasured,
		QuotaKind: proto.QuotaAllocator,
		Target:    proto.TargetCap,
		Terms:     []proto.Term{{Name: "fixed", Value: 1 << 33}},
		Domain:    proto.Domain{SeqLen: proto.Range{1, 100}, Batch: proto.Range{1, 1}},
	}
	for _, r := range c.machine.View().Records.All() {
		item.Group = r.Group()
	}
	set := &registry.SetCoefficients{Key: registry.KeyOf(item), Models: []proto.Coefficients{item}}
	c.apply(registry.Command{SetCoefficients: set})
	c.addUnmeasuredGPU("580")

	want := []formula.UncoveredGPU{{Host: "node-1", UUID: "GPU-1234", Agent: "gpu-1", Reason: "context_not_measured"}}
	client := formula.Client{Servers: server.URL, Log: slog.New(slog.DiscardHandler)}
	for _, q := range []formula.Query{
		{Target: formula.Cap, Driver: "all", AllowUntrusted: true},
		{Target: formula.Cap, Driver: "580", Torch: item.Group.Torch, Revision: 1, AllowUntrusted: true},
	} {
		if f, err := client.Fetch(t.Context(), q); err != nil || !slices.Equal(f.NotCoveredGPUs, want) {
			t.Errorf("Go got %+v for %+v: %v", f.NotCoveredGPUs, q, err)
		}
	}
	out, _ := python(t, "-W", "ignore", "-c", `
import sys, oomfleet
fleet = oomfleet.Fleet(sys.argv[1], allow_untrusted=True)
for gpus in fleet.formula("cap").not_covered_gpus, fleet.quota(seq_len=64, workload="mine:run")["not_covered_gpus"]:
    print(*(gpus[0][field] for field in ("host", "uuid", "agent", "reason")))`, server.URL).Output()
	if string(out) != strings.Repeat("node-1 GPU-1234 gpu-1 context_not_measured\n", 2) {
		t.Errorf("Python printed %s", out)
	}
}

func TestAReportNamesTheGPUsThatItDoesNotCover(t *testing.T) {
	c := newCluster(t)
	client := c.client(c.serve("n1", nil))
	c.sweepOn("before", false, swept{card, "580", 7 * proto.GiB})
	c.sweepOn("after", false, swept{card, "590", 7 * proto.GiB})
	c.addUnmeasuredGPU("590")
	found, err := client.CompareSweeps(t.Context(), url.Values{"before": {"before"}, "after": {"after"}})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, section := range found.Report.Sections {
		lines = append(lines, section.Lines...)
	}
	if text := strings.Join(lines, "\n"); !strings.Contains(text, "node-1, where the CUDA context has never been") {
		t.Errorf("the report concludes %q, and says:\n%s", found.Report.Conclusion, text)
	}
}
