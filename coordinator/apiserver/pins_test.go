package apiserver_test

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAPinThatIsTooLowSaysSo(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.commitReserve(1<<30, map[string]string{})
	pin := server.URL + "/v1/coefficients?revision=1&allow_untrusted=true"
	tagOf := func() string {
		response, err := http.Get(pin)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.Header.Get("ETag")
	}
	good := tagOf()
	c.commitReserve(1<<30+300<<20, map[string]string{})
	const note = "is up to 300 MiB too low: take revision 2"
	list, err := c.clientForEstimates(server).Coefficients(t.Context(), url.Values{"revision": {"1"}})
	if err != nil || len(list.TooLow) != 1 || !strings.HasSuffix(list.Coefficients[0].Notes[0], note) || list.Coefficients[0].Terms[0].Value != 1<<30 || tagOf() == good {
		t.Fatalf("%+v, %v", list, err)
	}

	var logged bytes.Buffer
	client := formula.Client{Servers: server.URL, Log: slog.New(slog.NewTextHandler(&logged, nil))}
	f, err := client.Fetch(t.Context(), formula.Query{Revision: 1, AllowUntrusted: true})
	if err != nil {
		t.Fatal(err)
	}
	if f.TooLow.Bytes != 300<<20 || f.TooLow.Take != 2 || !strings.Contains(logged.String(), note) {
		t.Errorf("Go got %+v, and logged %q", f, &logged)
	}
	if _, err := client.Fetch(t.Context(), formula.Query{Revision: 1, Strict: true}); !errors.Is(err, formula.ErrTooLow) || !strings.Contains(err.Error(), note) {
		t.Errorf("a strict query: %v", err)
	}
	out, _ := python(t, "-c", `
import sys, oomfleet
sys.stderr = sys.stdout
print("lacks", oomfleet.Fleet(sys.argv[1], allow_untrusted=True).formula(revision=1).too_low["bytes"] >> 20)
strict = oomfleet.Fleet(sys.argv[1], strict=True)
try:
    strict.formula(revision=1)
except oomfleet.Refused as e:
    print("refused", e.code)`, server.URL).Output()
	for _, want := range []string{"FleetWarning: revision 1", "lacks 300", "refused too_low"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("Python did not say %q: %s", want, out)
		}
	}
	found, err := c.client(server).Health(t.Context())
	if err != nil || !strings.Contains(joinFindings(found), note) {
		t.Errorf("the findings are %+v, %v", found, err)
	}
}

func joinFindings(h api.Health) (text string) {
	for _, f := range h.Findings {
		text += f.String() + "\n" + f.Detail + "\n"
	}
	return text
}

func TestAPinForOneDriverNamesTheGPUsWithAnotherTorch(t *testing.T) {
	c := newCluster(t)
	client := c.clientForEstimates(c.serve("n1", nil))
	old := proto.Stack{GPU: card, Driver: "580", Torch: "2.11.0"}
	c.sweepOn("old-torch", false, swept{card, old.Driver, 7 * proto.GiB})
	item := proto.Coefficients{Origin: proto.OriginMeasured, QuotaKind: proto.QuotaAllocator, Target: proto.TargetCap,
		Terms: []proto.Term{{Name: "fixed", Value: 1 << 33}}, Domain: proto.Domain{SeqLen: proto.Range{1, 100}, Batch: proto.Range{1, 1}}}
	for _, r := range c.machine.View().Records.All() {
		item.Group = r.Group()
	}
	old.Torch = item.Group.Torch
	c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.KeyOf(item), Models: []proto.Coefficients{item}}})
	for torch, named := range map[string]bool{old.Torch: false, "2.99.0": true} {
		gpu := registry.Sighting{ID: "gpu-1", Host: "node-1", Origin: proto.OriginMeasured, Stack: old, Online: true}
		gpu.Stack.Torch = torch
		c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{gpu}}})
		list, err := client.Coefficients(t.Context(), url.Values{"driver": {old.Driver}, "revision": {"1"}})
		if err != nil || len(list.Coefficients) != 1 {
			t.Fatalf("%+v, %v", list, err)
		}
		got := strings.Join(list.NotCovered(), "\n")
		if named != strings.Contains(got, "node-1, because it was not measured under torch "+torch) {
			t.Errorf("a GPU with torch %s: %q", torch, got)
		}
	}
}
