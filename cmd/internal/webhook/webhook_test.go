package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

const (
	asking = `"oomfleet/workload": "esmfold", "oomfleet/seq-len": "384"`
	oneGPU = `"resources": {"limits": {"nvidia.com/gpu": "1"}}`
	plain  = `{"name": "a", ` + oneGPU + `}`
)

func reviewOf(annotations, containers string) string {
	return fmt.Sprintf(`{"request": {"uid": "u", "operation": "CREATE", "kind": {"kind": "Pod"},
		"object": {"metadata": {"annotations": {%s}}, "spec": {"containers": [%s]}}}}`, annotations, containers)
}

func withEnv(env string) string { return `{"name": "a", "env": [` + env + `], ` + oneGPU + `}` }

// post fails unless the pod is allowed or the body is no review.
func post(t *testing.T, body string) (out response, asked Question) {
	t.Helper()
	w := httptest.NewRecorder()
	Handler{Format: jobspec.Kubernetes, Timeout: time.Hour, Count: func(string) {}, Log: slog.New(slog.DiscardHandler), Answer: func(_ context.Context, q Question) (jobspec.Spec, error) {
		if asked = q; q.Workload != "esmfold" {
			return jobspec.Spec{}, errors.New("not\r\nknown " + strings.Repeat("x", 5000))
		}
		return jobspec.Spec{Vars: []jobspec.Pair{{Name: "A", Value: "new"}}, Pod: jobspec.Pod{GPUs: 1, GPUMem: 9}}, nil
	}}.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)))
	if w.Code == http.StatusBadRequest {
		return out, asked
	}
	if err := json.Unmarshal(w.Body.Bytes(), &review{Response: &out}); err != nil || !out.Allowed {
		t.Fatalf("%v: %s", err, w.Body)
	}
	return out, asked
}

func TestQuestion(t *testing.T) {
	_, got := post(t, reviewOf(asking+`, "oomfleet/batch": " 2", "oomfleet/chunk-size": "64", "oomfleet/params": "a=1, b=2,", "oomfleet/gpu": "L4"`,
		withEnv(`{"name": "PASSWORD", "value": "p"}, {"name": "PYTORCH_ALLOC_CONF", "value": "early"}, {"name": "PYTORCH_ALLOC_CONF", "value": "late"}`)))
	want := Question{Workload: "esmfold", GPU: "L4", Lengths: "384", Format: jobspec.Kubernetes, Batch: 2, ChunkSize: 64, Params: []string{"a=1", "b=2"}, Env: []string{"PYTORCH_ALLOC_CONF=late"}}
	got.LookUp = nil // functions cannot be compared
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestPatch(t *testing.T) {
	for _, c := range []struct{ annotations, containers, want string }{
		{"", plain, `"add","path":"/spec/containers/0/env","value":[{"name":"A","value":"new"}]`},
		{"", `{"name": "proxy"}, ` + plain, `"/spec/containers/1/resources/limits/nvidia.com~1gpumem","value":"9"`},
		{`, "oomfleet/container": "b"`, plain + `, {"name": "b", ` + oneGPU + `}`, `/spec/containers/1/env`},
		{"", withEnv(`{"name": "B"}`), `"add","path":"/spec/containers/0/env/-"`},
		{"", withEnv(`{"name": "A"}, {"name": "A"}, {"name": "B"}`), `"replace","path":"/spec/containers/0/env/1"`},
		{`, "oomfleet/skipped": "earlier"`, plain, `"remove","path":"/metadata/annotations/oomfleet~1skipped"`},
	} {
		if out, _ := post(t, reviewOf(asking+c.annotations, c.containers)); out.UID != "u" || out.Warnings != nil || !strings.Contains(string(out.Patch), c.want) {
			t.Errorf("%+v: %s %q", c, out.Patch, out.Warnings)
		}
	}
}

func TestSkippedPodsKeepTheirSpec(t *testing.T) {
	for _, c := range []struct{ annotations, containers, want string }{
		{`"oomfleet/seq-len": "384"`, plain, "both annotations"},
		{`"oomfleet/workload": "other", "oomfleet/seq-len": "1"`, plain, "not known x"},
		{asking + `, "oomfleet/batch": "0"`, plain, "at least 1"},
		{asking + `, "oomfleet/batch-size": "8"`, plain, "oomfleet/batch-size is not known"},
		{asking + `, "oomfleet/container": "b"`, plain, "no such container"},
		{asking, `{"name": "a"}`, "for one GPU"},
		{asking, strings.Replace(plain, `"1"`, `"2"`, 1), "for one GPU"},
		{asking, plain + "," + plain, "several containers"},
		{asking, strings.Replace(plain, `"1"`, `"1", "nvidia.com/gpumem": "3k"`, 1), "own limit"},
		{asking, withEnv(`{"name": "CUDA_MPS_PINNED_DEVICE_MEM_LIMIT", "value": "0=1G"}`), "own limit"},
		{asking, withEnv(`{"name": "PYTORCH_ALLOC_CONF", "value": "per_process_memory_fraction:0.5"}`), "own limit"},
		{asking, withEnv(`{"name": "PYTORCH_ALLOC_CONF", "valueFrom": {}}`), "write it out"},
	} {
		out, _ := post(t, reviewOf(c.annotations, c.containers))
		if patch := string(out.Patch); len(out.Warnings) != 1 || !strings.Contains(patch, c.want) || strings.Contains(patch, "/spec") || len(patch) > 600 {
			t.Errorf("%+v: %s %q", c, patch, out.Warnings)
		}
	}
}

func TestOnlyNewPodsThatAsk(t *testing.T) {
	good := reviewOf(asking, plain)
	for _, body := range []string{reviewOf("", plain), strings.Replace(good, "CREATE", "UPDATE", 1), strings.Replace(good, `"Pod"`, `"Job"`, 1)} {
		if out, _ := post(t, body); !out.Allowed || out.Patch != nil || out.Warnings != nil {
			t.Errorf("%s: %+v", body, out)
		}
	}
}

func FuzzReview(f *testing.F) {
	f.Add(reviewOf(asking, withEnv(`{"name": "A"}`)))
	f.Add(`{"request": null}`)
	f.Fuzz(func(t *testing.T, body string) { post(t, body) })
}
