package webhook

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"
)

// admitUnderKAI returns a pod's patch and warnings, with an API server that has this kai-config; "" is refused.
func admitUnderKAI(t *testing.T, config, annotations, containers string) (patch, warnings string) {
	t.Helper()
	tokenFile := t.TempDir() + "/token"
	if err := os.WriteFile(tokenFile, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var in review
	body := reviewOf(asking+`, "oomfleet/torch": "2.11"`+annotations, containers)
	body = strings.Replace(body, `"spec": {`, `"spec": {"schedulerName": "kai-scheduler", `, 1)
	if err := json.Unmarshal([]byte(body), &in); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rightPath := r.URL.Path == "/apis/kai.scheduler/v1/configs/kai-config"
		if config == "" || !rightPath || r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, config) //nolint:errcheck // it is read, or the test fails
	}))
	defer server.Close()
	h := Handler{Format: KAI, KAI: &KAIConfig{server.Client(), server.URL, tokenFile}, Timeout: time.Hour,
		Answer: quarterCard, Count: func(string) {}, Log: slog.New(slog.DiscardHandler)}
	operations, found := h.admit(t.Context(), in.Request)
	encoded, _ := json.Marshal(operations)
	return string(encoded), strings.Join(found, "\n")
}

const isolating = `{"spec": {"admission": {"gpuSharing": true},
	"binder": {"plugins": {"gpusharing": {"enabled": true}, "hamicore": {"enabled": true}}}}}`

func TestPodKeepsItsGPUUnlessKAIShares(t *testing.T) {
	for config, warning := range map[string]string{
		`{"spec": {"admission": {"gpuSharing": true}}}`:  "",
		`{"spec": {"admission": {"gpuSharing": false}}}`: "global.gpuSharing=true",
		`{"spec": {}}`: "global.gpuSharing=true",
		"":             "403",
		isolating:      "isolator needs the cap in bytes: add PYTHONPATH",
	} {
		patch, warnings := admitUnderKAI(t, config, "", plain)
		shares := warning == ""
		annotated := strings.Contains(patch, "annotations/gpu-memory")
		if annotated != shares || strings.Contains(patch, `"remove"`) != shares {
			t.Errorf("%s: %s", config, patch)
		}
		if !strings.Contains(patch, "per_process_memory_fraction") {
			t.Errorf("%s: no cap in %s", config, patch)
		}
		if !strings.Contains(warnings, warning) || (shares && warnings != "") {
			t.Errorf("%s: %q", config, warnings)
		}
	}
}

func TestIsolatedPodsNeedTheHook(t *testing.T) {
	patch, warnings := admitUnderKAI(t, isolating, "", withEnv(`{"name": "PYTHONPATH"}`))
	if !strings.Contains(patch, "annotations/gpu-memory") || !strings.Contains(patch, hookDir) || warnings != "" {
		t.Errorf("with the hook: %q", warnings)
	}
	patch, warnings = admitUnderKAI(t, isolating, `, "gpu-memory": "2000"`, `{"name": "a"}`)
	if strings.Contains(patch, "per_process_memory_fraction") || !strings.Contains(warnings, "add PYTHONPATH") {
		t.Errorf("with its own share: %s, %q", patch, warnings)
	}
}
