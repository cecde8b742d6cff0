package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestTheWebhookSetsNoFractionThatThePodsTorchIgnores(t *testing.T) {
	for _, c := range []struct {
		measured, flag, annotation string
		isCapped                   bool
	}{
		{"2.11.0", "", "", true},
		{"2.6.0", "", "", false},
		{"", "", "", false},
		{"2.6.0", "2.10", "", false},
		{"2.11.0", "2.6", "", false},
		{"2.6.0", "", "2.10", true},
		{"2.6.0", "2.6", "2.10", true},
		{"2.11.0", "2.10", "2.6", false},
	} {
		answer := foldAnswer()
		answer.Torch = c.measured
		answer.CardTotal = 4 * answer.Quota
		answer.Reserve = answer.Quota + 500*proto.MiB
		fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if err := json.NewEncoder(w).Encode(answer); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(fleet.Close)
		annotations := `"oomfleet/workload": "fold", "oomfleet/seq-len": "512", "oomfleet/gpu": "H200"`
		if c.annotation != "" {
			annotations += `, "oomfleet/torch": "` + c.annotation + `"`
		}
		patch := startWebhookWith(t, "--format=kubernetes", "--server="+fleet.URL, "--torch="+c.flag)(annotations)
		isCapped := strings.Contains(patch, "per_process_memory_fraction:0.25")
		isLeftAlone := !strings.Contains(patch, "/spec") && strings.Contains(patch, "add PYTHONPATH")
		if isCapped != c.isCapped || isLeftAlone == c.isCapped {
			t.Errorf("%+v: the pod gets %s", c, patch)
		}
	}
}
