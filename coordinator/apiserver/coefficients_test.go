package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// passedModel makes a formula trusted.
const passedModel = `{"checked": {"runs": 1, "verdict": "passed"}}`

// commitReserve commits a reserve of two pieces for the group of cell(): fixed + BL2, and twice that from batch 2.
func (c *cluster) commitReserve(fixed float64, env map[string]string) (index uint64) {
	like := cell(64)
	group := proto.Group{Workload: like.Workload, GPU: "NVIDIA H200", Driver: "1.1", Env: env}
	var items []proto.Coefficients
	for i, batches := range []proto.Range{{1, 1}, {2, 4}} {
		items = append(items, proto.Coefficients{Group: group, QuotaKind: like.QuotaKind, Origin: proto.OriginMeasured, Target: proto.TargetReserve,
			Terms:  []proto.Term{{Name: "fixed", Value: fixed}, {Name: "BL2", Value: 0.5 * float64(i+1)}},
			Domain: proto.Domain{SeqLen: proto.Range{10, 100}, Batch: batches}, Model: []byte(`{"margins":[{"rule":"script","bytes":1}],"checked":{"runs":3,"misses":1,"replays":7,"verdict":"passed"}}`)})
	}
	return c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.KeyOf(items[0]), Models: items}}).Index
}

func TestSelectAndPinCoefficients(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	expandable := map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True,max_split_size_mb:128"}
	first := c.commitReserve(1000, map[string]string{})
	c.commitReserve(5000, expandable)
	address := server.URL + "/v1/coefficients?allow_untrusted=true&" // the pins become too low
	get := func(query, etag string) (list api.CoefficientList, status int, tag string) {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, address+query, nil)
		request.Header.Set("If-None-Match", etag)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		_ = json.NewDecoder(response.Body).Decode(&list) // a 304 has no body
		return list, response.StatusCode, response.Header.Get("ETag")
	}
	all, _, allTag := get("", "")
	pin := apiserver.PinQuery(all.Coefficients[3]).Encode()
	_, _, pinTag := get(pin, "")
	c.addSweep("later", proto.OriginMeasured, cell(64))
	c.commitReserve(2000, map[string]string{})
	c.commitReserve(6000, expandable)
	if _, status, _ := get(pin, pinTag); status != http.StatusNotModified {
		t.Errorf("a pinned answer has status %d", status)
	}
	if list, status, _ := get("", allTag); status != http.StatusOK || len(list.Missing) != 1 || list.Missing[0].Reason != proto.MissingRunning {
		t.Errorf("a changed answer has status %d and lacks %+v", status, list.Missing)
	}
	c.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "later"}})
	if list, _, _ := get("", ""); len(list.Missing) > 0 {
		t.Errorf("after the sweep is cancelled, %+v are missing", list.Missing)
	}
	for query, want := range map[string]int{"gpu=H200": 4, "gpu=T4": 0, "env=none": 2, "chunk_size=0": 4, "chunk_size=64": 0, "target=cap": 0,
		"env=none&seq_len=50&batch=3": 1, "revision=1": 4, fmt.Sprint("as_of=", first): 2, pin: 2} {
		if list, status, _ := get(query, ""); len(list.Coefficients) != want || status != http.StatusOK {
			t.Errorf("%s: status %d with %d items, want %d", query, status, len(list.Coefficients), want)
		}
	}
	if list, _, _ := get("compact=true", ""); list.Coefficients[0].Model != nil || list.Coefficients[0].Revision != 2 || len(list.Coefficients[0].Margins) != 1 ||
		*list.Coefficients[0].Checked != (proto.Checked{Runs: 3, Misses: 1, Replays: 7, Verdict: proto.CheckPassed}) {
		t.Errorf("compact: %+v", list.Coefficients[0])
	}
	c.request("GET", server.URL+"/v1/coefficients?revision=3", "").wantProblem(t, http.StatusNotFound, api.CodeNotFound, "revision 3")
}

func TestSelectByTorchVersion(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	like := cell(64)
	for _, torch := range []string{"2.1.2", "2.1.2+cu121", "2.11.0+cu130"} {
		item := proto.Coefficients{Group: proto.Group{Workload: like.Workload, GPU: "NVIDIA H200", Driver: "1.1", Torch: torch}, QuotaKind: like.QuotaKind,
			Origin: proto.OriginMeasured, Target: proto.TargetReserve, Terms: []proto.Term{{Name: "fixed", Value: 1}}}
		item.Model = []byte(passedModel)
		c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.KeyOf(item), Models: []proto.Coefficients{item}}})
	}
	for torch, want := range map[string]int{"2.11": 1, "2.11.0": 1, "2.11.0+cu130": 1, "2.1": 2, "2.1.2": 1, "2.12": 0} {
		list, err := c.client(server).Coefficients(t.Context(), url.Values{"torch": {torch}})
		if err != nil || len(list.Coefficients) != want {
			t.Errorf("torch %s: %d items, want %d: %v", torch, len(list.Coefficients), want, err)
		}
	}
	const choice = "choose between (torch 2.1.2) and (torch 2.1.2+cu121)"
	_, err := formula.Client{Servers: server.URL}.Fetch(t.Context(), formula.Query{Torch: "2.1"})
	if !errors.Is(err, formula.ErrAmbiguous) || !strings.HasSuffix(err.Error(), choice) {
		t.Errorf("Go says %v", err)
	}
	out, _ := python(t, "-c", `
import sys, oomfleet
try:
    oomfleet.Fleet(sys.argv[1]).formula(torch="2.1")
except oomfleet.Refused as e:
    print(e)`, server.URL).Output()
	if !strings.Contains(string(out), choice) {
		t.Errorf("Python says %s", out)
	}
}

func TestMissingFormulaPointsToFailedCells(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.addSweep("failing", proto.OriginMeasured, cell(64), cell(128))
	for _, length := range []int{64, 128} {
		c.settle(proto.OriginMeasured, cell(length), registry.Settlement{State: proto.CellFailed})
	}
	list, err := c.client(server).Coefficients(t.Context(), nil)
	if err != nil || len(list.Missing) != 1 || !strings.Contains(list.Missing[0].Message, "failed") {
		t.Errorf("missing %+v: %v", list.Missing, err)
	}
}

func TestLightClients(t *testing.T) {
	c := newCluster(t)
	dead, server := c.serve("n2", nil), c.serve("n1", nil)
	dead.Close()
	c.commitReserve(1000, map[string]string{})
	c.commitReserve(2000, map[string]string{})
	c.commitReserve(5000, map[string]string{"A": "b,c"})
	client := formula.Client{Servers: dead.URL + "," + server.URL}
	f, err := client.Fetch(t.Context(), formula.Query{GPU: "H200", Revision: 1, AllowUntrusted: true})
	if err != nil {
		t.Fatal(err)
	}
	one, _ := f.Bytes(11, 1)
	three, _ := f.Bytes(11, 3)
	if _, err := f.Bytes(101, 1); one != 1061 || three != 1363 || !errors.Is(err, formula.ErrOutsideDomain) {
		t.Errorf("%d and %d bytes, and outside: %v", one, three, err)
	}
	if _, err := client.Fetch(t.Context(), formula.Query{ChunkSize: 64}); !errors.Is(err, formula.ErrNotFound) {
		t.Errorf("another chunk size: %v", err)
	}
	out, err := python(t, "-c", `
import sys
from oomfleet import Fleet, Refused
fleet = Fleet(sys.argv[1])
f = Fleet(sys.argv[1], allow_untrusted=True).formula(gpu="H200", revision=1)
print(f.bytes(11), f.bytes(11, 3), fleet.formula(env={"A": "b,c"}).bytes(11))
for wrong in (lambda: f.bytes(101), lambda: fleet.formula(chunk_size=64)):
    try:
        wrong()
    except Refused as e:
        print(e.code)`, client.Servers).Output()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil ||
		got != "1061 1363 5061 outside_domain not_found" {
		t.Errorf("Python says %q: %v", got, err)
	}
}
