// Package webhook is the mutating admission webhook for Kubernetes. It reads a question
// from a new pod's annotations, has it answered with a jobspec.Spec, and merges that
// into the pod as a JSON Patch.
//
// It never denies a pod. Whatever goes wrong, the pod's spec stays as it was, and a
// warning and the annotation oomfleet/skipped say why. It declares the few fields of
// admission.k8s.io/v1 that it reads, which keeps the k8s.io modules out of the build.
//
// Start reading at Handler.
package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

// maxReview is above the 3 MiB that an API server takes for an object.
const maxReview = 4 << 20

// Handler answers AdmissionReviews. Torch, MPSReplicas and KAI are optional.
type Handler struct {
	// Answer answers a question. It returns when ctx ends. The pod's author reads its error.
	Answer func(ctx context.Context, q Question) (jobspec.Spec, error)
	// Timeout is how long a pod waits for Answer; see also rangeFactor.
	Timeout time.Duration
	// Format is KAI or one of jobspec's, Torch that of pods which declare none.
	Format, Torch string
	// MPSReplicas is into how many parts the device plugin divides a card.
	MPSReplicas int64
	// KAI is asked before a pod gives up its whole GPU. Without it, KAI is assumed to share GPUs.
	KAI *KAIConfig
	// Count is told of each pod that asks: "filled" or "skipped".
	Count func(result string)
	Log   *slog.Logger
}

type review struct {
	APIVersion string    `json:"apiVersion"`
	Kind       string    `json:"kind"`
	Request    *request  `json:"request,omitempty"`
	Response   *response `json:"response,omitempty"`
}

type request struct {
	UID, Namespace, Operation string
	Kind                      struct{ Group, Kind string }
	Object                    json.RawMessage
}

type response struct {
	UID       string   `json:"uid"`
	Allowed   bool     `json:"allowed"`
	PatchType string   `json:"patchType,omitempty"`
	Patch     []byte   `json:"patch,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
}

// ServeHTTP answers one review.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// An error says that this connection has no deadlines, as in a test.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(rangeFactor*h.Timeout + 10*time.Second))
	var in review
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxReview)).Decode(&in); err != nil || in.Request == nil {
		http.Error(w, "the body is not an AdmissionReview with a request", http.StatusBadRequest)
		return
	}
	out := &response{UID: in.Request.UID, Allowed: true}
	var patch []operation
	if patch, out.Warnings = h.admit(r.Context(), in.Request); len(patch) > 0 {
		out.PatchType = "JSONPatch"
		out.Patch, _ = json.Marshal(patch) // of strings, which cannot fail
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(review{APIVersion: "admission.k8s.io/v1", Kind: "AdmissionReview", Response: out}); err != nil {
		h.Log.Warn("cannot send the admission response to the API server", "error", err)
	}
}

func (h Handler) admit(ctx context.Context, r *request) (patch []operation, warnings []string) {
	var p pod
	if r.Operation != "CREATE" || r.Kind.Group != "" || r.Kind.Kind != "Pod" || json.Unmarshal(r.Object, &p) != nil || !p.asks() {
		return nil, nil
	}
	patch, found, notes, err := h.fill(ctx, p)
	if err != nil {
		why := sentence(err)
		h.Count("skipped")
		h.Log.Warn("pod left unchanged", "namespace", r.Namespace, "pod", p.Metadata.GenerateName+p.Metadata.Name, "error", why)
		// Nobody sees a warning when a Job makes the pod, hence the annotation.
		return []operation{annotate(skipped, why)}, []string{"oomfleet left this pod's GPU memory unchanged: " + why}
	}
	h.Count("filled")
	if len(found) > 0 {
		patch = append(patch, annotate(prefix+"warning", strings.Join(found, "; ")))
	}
	for _, warning := range found {
		warnings = append(warnings, "oomfleet: "+warning)
	}
	if len(notes) > 0 {
		patch = append(patch, annotate(prefix+"note", notes[0]))
		warnings = append(warnings, "oomfleet: note: "+notes[0])
	}
	return patch, warnings
}

func sentence(err error) string { return shortLine(err.Error()) }

// shortLine returns a text as one short line: a warning travels in an HTTP header, and
// annotations that grow too large would have the pod refused.
func shortLine(text string) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " "))
}
