package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// commitLike commits a tested reserve of one term for ESMFold on an H200, at lengths 10 to 100 and batches 1 and 2.
func (c *cluster) commitLike(bytes float64, change func(*proto.Coefficients)) {
	var pieces []proto.Coefficients
	for _, batch := range []int{1, 2} {
		piece := proto.Coefficients{
			Group:     proto.Group{Workload: proto.Workload{Name: "esmfold"}, GPU: "NVIDIA H200", Driver: "1.1"},
			QuotaKind: proto.QuotaAllocator, Origin: proto.OriginMeasured, Target: proto.TargetReserve,
			Terms:  []proto.Term{{Name: "fixed", Value: bytes}},
			Domain: proto.Domain{SeqLen: proto.Range{10, 100}, Batch: proto.Range{batch, batch}},
			Model:  []byte(passedModel),
		}
		change(&piece)
		pieces = append(pieces, piece)
	}
	set := &registry.SetCoefficients{Key: registry.KeyOf(pieces[0]), Models: pieces}
	c.apply(registry.Command{SetCoefficients: set})
}

func TestExactlyOneFormula(t *testing.T) {
	c := newCluster(t)
	address := c.serve("n1", nil).URL + "/v1/formula?"
	c.request("GET", address, "").wantProblem(t, 404, api.CodeNotCovered, "no formula has been fitted")
	c.commitLike(100, func(f *proto.Coefficients) { f.Group.Env = map[string]string{"A": "b"} })
	c.commitLike(200, func(f *proto.Coefficients) { f.Group.ChunkSize = 64 })
	c.commitLike(300, func(f *proto.Coefficients) { f.QuotaKind = proto.QuotaProcess })
	c.commitLike(400, func(f *proto.Coefficients) { f.Origin = proto.OriginSimulated })
	c.commitLike(500, func(f *proto.Coefficients) { f.Group.Workload.Name = "other" })
	c.commitLike(900, func(*proto.Coefficients) {})
	for query, want := range map[string]string{
		"": "[900 900]", "env=none": "[900 900]", "env=": "[900 900]", "seq_len=50": "[900]", "batch=2": "[900]",
		"env=A=b": "[100 100]", "chunk_size=64": "[200 200]", "quota_kind=process": "[300 300]",
		"origin=simulated": "[400 400]", "workload=other": "[500 500]",
	} {
		var list api.CoefficientList
		var got []int64
		answer := c.request("GET", address+query, "")
		err := json.Unmarshal([]byte(answer.body), &list)
		for _, piece := range list.Coefficients {
			got = append(got, int64(piece.Bytes(50, 1)))
		}
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q gives %v, want %s: %+v", query, got, want, answer)
		}
	}
	c.request("GET", address+"seq_len=101", "").wantProblem(t, 422, "outside_domain", "lengths 10 to 100")
	c.request("GET", address+"driver=9", "").wantProblem(t, 404, "unknown_driver", "1.1")
	c.request("GET", address+"target=cap", "").wantProblem(t, 404, api.CodeNotCovered, "target=cap")

	c.commitLike(50, func(f *proto.Coefficients) {
		f.Group.GPU = "NVIDIA L4"
		f.Domain.SeqLen = proto.Range{10, 200}
	})
	for _, query := range []string{"", "seq_len=150"} {
		c.request("GET", address+query, "").wantProblem(t, 400, "ambiguous", "set gpu to one of these")
	}
}

func TestCacheKeepsNoOldFormula(t *testing.T) {
	c := newCluster(t)
	c.serve("n1", nil)
	follower := c.serve("n2", nil)
	c.commitLike(900, func(*proto.Coefficients) {})
	head := func(path string) http.Header {
		response, err := http.Head(follower.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.Header
	}
	for _, path := range []string{"/v1/formula", "/v1/formula?consistent=true", "/v1/coefficients", "/v1/quota"} {
		if got := head(path).Get("Cache-Control"); got != "no-cache" {
			t.Errorf("%s has Cache-Control %q", path, got)
		}
	}
	const estimate = "/v1/formula?allow_untrusted=true"
	fresh := head(estimate).Get("ETag")
	c.mu.Lock()
	c.ages["n2"] = time.Minute
	c.mu.Unlock()
	old := c.request("GET", follower.URL+estimate, "")
	if head(estimate).Get("ETag") == fresh || !strings.Contains(old.body, "60 seconds old") {
		t.Errorf("a tool that polls is not told that its coordinator is cut off: %+v", old)
	}
	polled := c.requestWith(http.Header{"If-None-Match": {fresh}}, "GET", follower.URL+"/v1/formula", "")
	polled.wantProblem(t, 503, api.CodeNotForProduction, "60 seconds old")
}

// openAPI is the part of the document that tells a generated client what to send and what to expect.
type openAPI struct {
	Paths map[string]struct {
		Get struct {
			Parameters []struct {
				Name   string
				Schema struct{ Default, Enum any }
			}
		}
	}
	Components struct {
		Schemas map[string]struct{ Enum []string }
	}
}

func readOpenAPI(t *testing.T) (document openAPI) {
	c := newCluster(t)
	answer := c.request("GET", c.serve("n1", nil).URL+"/openapi.json", "")
	if err := json.Unmarshal([]byte(answer.body), &document); err != nil {
		t.Fatal(err)
	}
	return document
}

func TestQuotasAndFormulasNameAJobAlike(t *testing.T) {
	document := readOpenAPI(t)
	describe := func(path, name string) string {
		for _, p := range document.Paths[path].Get.Parameters {
			if p.Name == name {
				return fmt.Sprint(p.Schema)
			}
		}
		return "no parameter of " + path
	}
	for name := range strings.FieldsSeq("gpu driver workload param env chunk_size quota_kind origin torch seq_len") {
		quota := describe("/v1/quota", name)
		one := describe("/v1/formula", name)
		if quota != one {
			t.Errorf("%s is %s for a quota, and %s for a formula", name, quota, one)
		}
	}
	_, _, follower, _ := rolledOut(t)
	for _, env := range []string{"none", ""} {
		response, err := http.Get(follower.URL + "/v1/quota?seq_len=64&driver=580.1&env=" + env)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("a quota with env=%s has status %d", env, response.StatusCode)
		}
	}
}

func TestOpenSetsHaveEveryReleasedValue(t *testing.T) {
	schemas := readOpenAPI(t).Components.Schemas
	text, err := os.ReadFile("../../internal/test/lint/testdata/values.txt")
	if err != nil {
		t.Fatal(err)
	}
	for kind, name := range map[string]string{
		"code": "ErrorCode", "answer.Code": "ErrorCode", "terms[].name": "TermName", "verdict": "CheckVerdict",
		"target": "Target", "state": "SweepState", "proto.CellState": "CellState", "proto.GPUVerdict": "GPUVerdict",
		"proto.VerdictWord": "ComparisonVerdict", "answer.Verdict": "RuleVerdict", "reason": "MissingReason",
		"registry.ChangeKind": "EventKind",
	} {
		found := regexp.MustCompile("(?m)^"+regexp.QuoteMeta(kind)+" (.+)$").FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 {
			t.Errorf("values.txt has no %s", kind)
		}
		for _, value := range found {
			isOfMember := value[0] == "state unknown" // members have a field of that name too
			if !isOfMember && !slices.Contains(schemas[name].Enum, value[1]) {
				t.Errorf("add %q to %s in schemas.go", value[1], name)
			}
		}
	}
}

func TestWatchFromAnIDThatWasNeverGiven(t *testing.T) {
	t.Parallel() // it waits for a coordinator that might be catching up
	c := newCluster(t)
	leader := c.serve("n1", nil)
	cutOff := c.serve("n2", nil)
	c.commitLike(900, func(*proto.Coefficients) {})
	c.mu.Lock()
	c.ages["n2"] = time.Minute
	c.mu.Unlock()
	for since, want := range map[string]string{"999999": "hello reset coefficients end", "3": "hello end"} {
		var got []string
		stream := c.request("GET", leader.URL+"/v1/watch?follow=false&since="+since, "").body
		for _, event := range regexp.MustCompile("(?m)^event: (.+)$").FindAllStringSubmatch(stream, -1) {
			got = append(got, event[1])
		}
		if strings.Join(got, " ") != want || !strings.Contains(stream, "id: 3\nevent: end") {
			t.Errorf("since %s, want %s:\n%s", since, want, stream)
		}
	}
	c.request("GET", cutOff.URL+"/v1/watch?since=999999", "").wantProblem(t, 503, api.CodeTooOld, "watch another")
}

func TestWatchTellsOfTheFormulaForAllDrivers(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	var like proto.Coefficients
	c.commitLike(900, func(f *proto.Coefficients) { like = *f })
	fitted := c.machine.View().AppliedIndex
	c.apply(registry.Command{AddRevisions: &registry.AddRevisions{Seen: fitted, Revisions: []registry.Revision{{
		Key: registry.AllDriversKey(like), Base: registry.KeyOf(like), Fit: 1, Why: "a new driver",
		Versions: [3]string{"1.1,2.2"}, Pieces: []registry.Piece{{Item: 0}},
	}}}})
	stream := c.request("GET", fmt.Sprint(server.URL, "/v1/watch?follow=false&since=", fitted), "").body
	if !strings.Contains(stream, `"all_drivers":true`) || !strings.Contains(stream, `"driver":"1.1,2.2"`) {
		t.Error(stream)
	}
}

func TestSubmissionWithTheWrongOriginIsToldSo(t *testing.T) {
	c := newCluster(t)
	stack := proto.Stack{GPU: "NVIDIA H200", Driver: "1.1"}
	agent := proto.AgentInfo{ID: "a", Origin: proto.OriginSimulated, Stack: stack}
	if err := c.queue.Announce(t.Context(), agent, time.Minute); err != nil {
		t.Fatal(err)
	}
	source := "{apiVersion: oomfleet/v1, name: a, workload: {name: esmfold}, target: {gpu: H200}, axes: {seq_len: 64}}"
	client := c.client(c.serve("n1", nil))
	_, err := client.Submit(t.Context(), api.Submission{Source: source, Origin: proto.OriginMeasured})
	refusal, isProblem := errors.AsType[*api.Problem](err)
	if !isProblem || !strings.Contains(refusal.Details.String(), "submit with the origin simulated") {
		t.Errorf("got %+v", err)
	}
}

func TestSmallCardWithAdviceIsRefused(t *testing.T) {
	client, err := apiserver.BuiltInClient()
	if err != nil {
		t.Fatal(err)
	}
	question := map[string][]string{"batch": {"2"}, "card_memory": {"8GB"}, "advice": {"true"}}
	_, err = client.MaxSeqLen(t.Context(), question)
	if refusal, isProblem := errors.AsType[*api.Problem](err); !isProblem || refusal.Code != "nothing_fits" {
		t.Errorf("got %v", err)
	}
}
