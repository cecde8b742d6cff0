package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestEveryEmptyAnswerHasAReason(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	wantReason := func(query, reason, words string) {
		values, _ := url.ParseQuery(query)
		list, err := c.client(server).Coefficients(t.Context(), values)
		if err != nil || len(list.Coefficients) > 0 || len(list.Missing) != 1 || list.Missing[0].Reason != reason ||
			!strings.Contains(list.Missing[0].Message, words) {
			t.Errorf("%s: %+v: %v", query, list, err)
		}
	}
	wantReason("driver=all", "not_covered", "submit a matrix")
	c.commitReserve(1000, map[string]string{"A": "b"})
	for query, words := range map[string]string{"workload=esmfld": ": esmfold", "gpu=H100": ": NVIDIA H200", "env=": ": A=b", "env=none": ": A=b",
		"chunk_size=64": "set chunk_size", "param=stem=int4": "set param", "torch=2.1": "set torch", "cuda=9": "set cuda", "origin=imported": ": measured",
		"quota_kind=device": ": allocator", "target=cap": ": reserve", "as_of=1": "submit a matrix"} {
		wantReason(query, "not_covered", words)
	}
	wantReason("driver=2", "unknown_driver", ": 1.1")
	wantReason("seq_len=50&batch=5", "outside_domain", "lengths 10 to 100 at batches 2 to 4")
	for _, query := range []string{"chunk_size=-1", "chunk_size=", "seq_len=", "batch="} {
		name, _, _ := strings.Cut(query, "=")
		c.request("GET", server.URL+"/v1/coefficients?"+query, "").wantProblem(t, http.StatusUnprocessableEntity, api.CodeBadRequest, name)
	}
	cmd := python(t, "-m", "oomfleet", "coefficients", "--env", "none")
	cmd.Env = append(cmd.Env, "OOMFLEET_SERVER="+server.URL)
	if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), "env=none") {
		t.Errorf("Python says %s: %v", out, err)
	}
}

func TestIfNoneMatchOnSeveralLines(t *testing.T) {
	c := newCluster(t)
	address := c.serve("n1", nil).URL + "/v1/coefficients"
	first, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Body.Close()
	tag := first.Header.Get("ETag")
	if got := c.requestWith(http.Header{"If-None-Match": {`"old"`, tag}}, "GET", address, ""); got.status != http.StatusNotModified {
		t.Errorf("status %d", got.status)
	}
}

// commitLimits commits a checked cap and reserve for lengths 64 to longest.
func (c *cluster) commitLimits(driver string, longest int, fixed, context float64) {
	limit := proto.Coefficients{Group: proto.Group{Workload: cell(64).Workload, GPU: card, Driver: driver, Env: map[string]string{}},
		QuotaKind: proto.QuotaAllocator, Origin: proto.OriginMeasured, Target: proto.TargetCap, Model: []byte(`{"checked":{"runs":2}}`),
		Terms: []proto.Term{{Name: "fixed", Value: fixed}, {Name: "BL", Value: 1}}, Domain: proto.Domain{SeqLen: proto.Range{64, longest}, Batch: proto.Range{1, 1}}}
	reserve := limit
	reserve.Target, reserve.Terms = proto.TargetReserve, append([]proto.Term{{Name: "context", Value: context}}, limit.Terms...)
	c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.KeyOf(limit), Models: []proto.Coefficients{limit, reserve}}})
}

func TestFormulasForSeveralDrivers(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.commitLimits("580.1", 128, 2000, 100)
	c.commitLimits("580.2", 128, 1000, 300)
	c.commitLimits("5800.1", 128, 5000, 0)
	query := url.Values{}
	describe := func(driver string) (text string) {
		query.Set("driver", driver)
		list, err := c.clientForEstimates(server).Coefficients(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range list.Coefficients {
			text += fmt.Sprintf("%s %s %d, %d runs; ", item.Group.Driver, item.Target, item.Bytes(100, 1)/10*10, item.Checked.Runs)
		}
		for _, m := range list.Missing {
			if m.Reason == "unknown_driver" {
				text += "lacks " + m.Group.Driver
			}
		}
		return text
	}
	for driver, want := range map[string]string{
		"580.2":       "580.2 cap 1100, 2 runs; 580.2 reserve 1400, 2 runs; ",
		"580":         "580.1,580.2 cap 2100, 2 runs; 580.1,580.2 reserve 2400, 2 runs; ",
		"all":         "580.1,580.2,5800.1 cap 5100, 2 runs; 580.1,580.2,5800.1 reserve 5400, 2 runs; ",
		"580.1,590.1": "580.1,590.1 cap 2100, 0 runs; 580.1,590.1 reserve 2200, 0 runs; lacks 590.1",
	} {
		if got := describe(driver); got != want {
			t.Errorf("driver=%s:\n got %s\nwant %s", driver, got, want)
		}
	}
	c.request("GET", server.URL+"/v1/coefficients?driver=all&revision=1", "").wantProblem(t, http.StatusBadRequest, api.CodeBadRequest, "driver=580.1&revision=1")

	// The revision of a shared formula pins it, whichever driver is fitted later.
	first := describe("all")
	c.commitLimits("580.2", 128, 6000, 300)
	second := describe("all")
	c.commitLimits("580.1", 128, 7000, 100)
	for revision, want := range map[string]string{"3": first, "4": second, "5": describe("all")} {
		if query.Set("revision", revision); describe("all") != want || first == second {
			t.Errorf("revision %s:\n got %s\nwant %s", revision, describe("all"), want)
		}
	}
}

// The Go client's tests read the same file.
func TestServerAndPythonAgreeWithTheVectors(t *testing.T) {
	const file = "../../formula/testdata/vectors.json"
	text, err := os.ReadFile(file)
	var vectors []struct {
		Name   string
		Terms  []proto.Term
		SeqLen int `json:"seq_len"`
		Batch  int
		Bytes  int64
	}
	if err := errors.Join(err, json.Unmarshal(text, &vectors)); err != nil {
		t.Fatal(err)
	}
	out, err := python(t, "-c", `
import json, sys, oomfleet
for v in json.load(open(sys.argv[1])):
    domain = {"seq_len": [v["seq_len"]] * 2, "batch": [v["batch"]] * 2}
    f = oomfleet.Formula([{"group": {}, "origin": "", "target": "", "revision": 1, "terms": v["terms"], "domain": domain}])
    print(f.bytes(v["seq_len"], v["batch"]))`, file).Output()
	fromPython := strings.Fields(string(out))
	if err != nil || len(fromPython) != len(vectors) {
		t.Fatalf("Python says %q: %v", out, err)
	}
	for i, v := range vectors {
		if got := (proto.Coefficients{Terms: v.Terms}).Bytes(v.SeqLen, v.Batch); int64(got) != v.Bytes || fromPython[i] != fmt.Sprint(v.Bytes) {
			t.Errorf("%s: the server says %d and Python %s, want %d", v.Name, got, fromPython[i], v.Bytes)
		}
		if len(v.Terms) == 1 && v.Terms[0].Value == 2 && 2*fit.Variable(v.Terms[0].Name, v.SeqLen, v.Batch) != float64(v.Bytes) {
			t.Errorf("%s: package fit has another variable", v.Name)
		}
	}
}

func TestAStoredFormulaIsCheckedIfItsLastRoundHadNoMiss(t *testing.T) {
	text, err := os.ReadFile("testdata/checked.json")
	var cases []struct {
		Name    string
		Checked proto.Checked
		Want    bool
	}
	if err := errors.Join(err, json.Unmarshal(text, &cases)); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		if c.Checked.Passed() != c.Want {
			t.Errorf("%s: got %t", c.Name, c.Checked.Passed())
		}
	}
}
