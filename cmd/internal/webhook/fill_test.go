package webhook

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/proto"
)

// quarterCard answers with 1000 MiB of a card of 4000.
func quarterCard(_ context.Context, q Question) (jobspec.Spec, error) {
	var r answer.Recommendation
	r.QuotaKind = proto.QuotaAllocator
	r.Quota = 500 * proto.MiB
	r.Reserve = 1000 * proto.MiB
	r.CardTotal = 4000 * proto.MiB
	r.GPU = "card"
	r.Torch = "2.11.0"
	if jobspec.LimitsProcess(q.Format) {
		r.QuotaKind = proto.QuotaProcess
		r.Quota = r.Reserve
	}
	return jobspec.Enforce(r, jobspec.Options{Format: q.Format, Torch: q.Torch}, q.Hook)
}

func TestWaysOfSharing(t *testing.T) {
	const fraction, torch = `"PYTORCH_ALLOC_CONF","value":"per_process_memory_fraction:0.125"`, `, "oomfleet/torch": `
	shared := strings.Replace(plain, "gpu", "gpu.shared", 1)
	claims := func(name string) string { return `{"name": "a", "resources": {"claims": [{"name": "` + name + `"}]}}` }
	const spec = `"spec": {"schedulerName": "kai-scheduler", "resourceClaims": [
		{"name": "large", "resourceClaimTemplateName": "fold-1000mi"}, {"name": "small", "resourceClaimTemplateName": "fold-999mi"}], `
	for _, c := range []struct {
		format                             string
		replicas                           int64
		annotations, containers, want, not string
	}{
		{"kubernetes", 0, "", plain, fraction, `"name":"PYTORCH_CUDA_ALLOC_CONF"`},
		{"kubernetes", 0, "", shared, fraction, "/limits"},
		{"kubernetes", 0, "", shared, "would run uncapped", "skipped"},
		{"kubernetes", 0, torch + `"2.6"`, plain, "add PYTHONPATH", "/spec"},
		{"kubernetes", 0, torch + `"2.6"`, withEnv(`{"name": "PYTHONPATH", "value": "/app"}`), `"/oomfleet-cap:/app"`, "fraction:0"},
		{"kubernetes", 0, "", withEnv(`{"name": "PYTHONPATH", "valueFrom": {}}`), fraction, "PYTHONPATH"},
		{"kubernetes", 0, `, "oomfleet/margin": "2GiB"`, plain, fraction, "skipped"},
		{"kubernetes", 0, `, "oomfleet/margin": "more"`, plain, "must be an amount", "/spec"},
		{"dra", 0, "", claims("large"), fraction, "must request"},
		{"hami", 0, "", claims("large"), fraction, "/limits"},
		{"kai", 0, "", claims("large"), fraction, "gpu-memory"},
		{"kubernetes", 0, "", claims("small"), "must request at least 1000Mi", "skipped"},
		{"kubernetes", 0, "", claims("network") + ", " + plain, "/containers/1/env", "must request"},
		{"hami", 0, `, "gpu-fraction": "0.5"`, `{"name": "a"}`, fraction, "/limits"},
		{"hami", 0, "", shared, "HAMi shares only", "/spec"},
		{"hami", 0, "", strings.Replace(plain, `"1"`, `"1", "nvidia.com/gpucores": "100"`, 1), "takes a whole GPU", "/spec"},
		{"kai", 0, `, "gpu-memory": "900"`, `{"name": "a"}`, "the job needs 1117", "annotations/gpu-memory"},
		{"kai", 0, torch + `"2.11"`, plain, `/gpu-memory","value":"1117"},{"op":"remove"`, "skipped"},
		{"kai", 0, torch + `"2.11"`, plain, "if KAI's resource isolator is on", "skipped"},
		{"kai", 0, "", withEnv(`{"name": "PYTHONPATH"}`), "annotations/gpu-memory", "warning"},
		{"kai", 0, "", plain, "only with a cap", "/spec"},
		{"kai", 0, torch + `"2.11"`, `{"name": "proxy"}, ` + plain, "first container", "/spec"},
		{"mps", 4, "", shared, "0=1000M", "warning"},
		{"mps", 5, "", plain, "more than one of 5 MPS replicas", "/spec"},
		{"mps", 0, "", plain, "at most 4 MPS replicas", "skipped"},
	} {
		var in review
		body := strings.Replace(reviewOf(asking+c.annotations, c.containers), `"spec": {`, spec, 1)
		if err := json.Unmarshal([]byte(body), &in); err != nil {
			t.Fatal(err)
		}
		h := Handler{Format: c.format, MPSReplicas: c.replicas, Timeout: time.Hour, Answer: quarterCard, Count: func(string) {}, Log: slog.New(slog.DiscardHandler)}
		patch, _ := h.admit(t.Context(), in.Request)
		if text, _ := json.Marshal(patch); !strings.Contains(string(text), c.want) || strings.Contains(string(text), c.not) {
			t.Errorf("%+v: %s", c, text)
		}
	}
}

func TestPodsAreToldOfGPUsThatTheirQuotaDoesNotCover(t *testing.T) {
	var in review
	if err := json.Unmarshal([]byte(reviewOf(asking, plain)), &in); err != nil {
		t.Fatal(err)
	}
	h := Handler{Format: jobspec.Kubernetes, Timeout: time.Hour, Count: func(string) {}, Log: slog.New(slog.DiscardHandler)}
	h.Answer = func(ctx context.Context, q Question) (jobspec.Spec, error) {
		spec, err := quarterCard(ctx, q)
		spec.Warnings = []string{"gpu-04\r\nneeds more", "old results"}
		return spec, err
	}
	patch, warnings := h.admit(t.Context(), in.Request)
	text, _ := json.Marshal(patch)
	if strings.Join(warnings, "|") != "oomfleet: gpu-04 needs more|oomfleet: old results" ||
		!strings.Contains(string(text), `warning","value":"gpu-04 needs more; old results"`) || !strings.Contains(string(text), "fraction:0.125") {
		t.Errorf("%q: %s", warnings, text)
	}
}

func TestPodWithAnUnknownCardIsToldOfTheAnnotation(t *testing.T) {
	h := Handler{Timeout: time.Hour, Answer: func(context.Context, Question) (jobspec.Spec, error) {
		_, err := jobspec.Fraction(proto.GiB, 0)
		return jobspec.Spec{}, err
	}}
	_, err := h.ask(t.Context(), Question{})
	if err == nil || !strings.HasSuffix(err.Error(), "give the annotation oomfleet/card-memory") {
		t.Error(err)
	}
}

func TestANoteIsShownButIsNoWarning(t *testing.T) {
	var in review
	if err := json.Unmarshal([]byte(reviewOf(asking, plain)), &in); err != nil {
		t.Fatal(err)
	}
	h := Handler{Format: jobspec.Kubernetes, Timeout: time.Hour, Count: func(string) {}}
	h.Answer = func(ctx context.Context, q Question) (jobspec.Spec, error) {
		spec, err := quarterCard(ctx, q)
		spec.ReportNotes = []string{"too\nlow"}
		return spec, err
	}
	patch, shown := h.admit(t.Context(), in.Request)
	text, _ := json.Marshal(patch)
	hasNote := strings.Contains(string(text), `note","value":"too low"`)
	hasWarning := strings.Contains(string(text), "warning")
	if strings.Join(shown, "|") != "oomfleet: note: too low" || !hasNote || hasWarning {
		t.Errorf("%q: %s", shown, text)
	}
}
