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

func TestPodKeepsItsGPUUnlessKAIShares(t *testing.T) {
	tokenFile := t.TempDir() + "/token"
	if err := os.WriteFile(tokenFile, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var in review
	body := strings.Replace(reviewOf(asking+`, "oomfleet/torch": "2.11"`, plain), `"spec": {`, `"spec": {"schedulerName": "kai-scheduler", `, 1)
	if err := json.Unmarshal([]byte(body), &in); err != nil {
		t.Fatal(err)
	}
	for config, warning := range map[string]string{
		`{"spec": {"admission": {"gpuSharing": true}}}`:  "",
		`{"spec": {"admission": {"gpuSharing": false}}}`: "global.gpuSharing=true",
		`{"spec": {}}`: "global.gpuSharing=true",
		"":             "403",
	} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if config == "" || r.URL.Path != "/apis/kai.scheduler/v1/configs/kai-config" || r.Header.Get("Authorization") != "Bearer secret" {
				w.WriteHeader(http.StatusForbidden)
			}
			io.WriteString(w, config)
		}))
		h := Handler{Format: KAI, KAI: &KAIConfig{server.Client(), server.URL, tokenFile}, Timeout: time.Hour, Answer: quarterCard,
			Count: func(string) {}, Log: slog.New(slog.DiscardHandler)}
		patch, warnings := h.admit(t.Context(), in.Request)
		server.Close()
		encoded, _ := json.Marshal(patch)
		text, shares := string(encoded), warning == ""
		if strings.Contains(text, "annotations/gpu-memory") != shares || strings.Contains(text, `"remove"`) != shares ||
			!strings.Contains(text, "per_process_memory_fraction") || !strings.Contains(strings.Join(warnings, ""), warning) {
			t.Errorf("%s: %s, %q", config, text, warnings)
		}
	}
}
