package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

// foldAnswer is a fleet's answer with a cap of 564 MiB.
func foldAnswer() (r api.Recommendation) {
	r.Workload = "fold"
	r.GPU = "NVIDIA H200"
	r.Origin = proto.OriginMeasured
	r.SeqLen = 512
	r.Batch = 1
	r.QuotaKind = proto.QuotaAllocator
	r.Quota = 564 * proto.MiB
	r.Trusted = true
	return r
}

func TestRunPassesOnWarnings(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	changed := foldAnswer().WithWarnings(warning.List{
		warning.New(warning.NotCovered, "the job has changed on \x1b[2Jgpu-01"),
	})
	outdated := foldAnswer().WithWarnings(warning.List{warning.New(warning.OutOfDate, "the firmware has changed")})
	for _, c := range []struct {
		answer      api.Recommendation
		flags, says string
		starts      bool
	}{
		{foldAnswer(), "--strict", "", true},
		{changed, "", "fleetctl: the answer is not trusted: the job has changed on", false},
		{outdated, "--strict", "fleetctl: the answer is not trusted: the firmware has changed", false},
		{changed, "--allow-untrusted", "fleetctl: warning: the job has changed on", true},
		{changed, "--allow-untrusted --strict", "fleetctl: warning: the job has changed on", false},
		{outdated, "--allow-untrusted --strict", "fleetctl: warning: the firmware has changed", false},
	} {
		fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if err := json.NewEncoder(w).Encode(c.answer); err != nil {
				t.Error(err)
			}
		}))
		args := "run --workload fold --seq-len 512 --server " + fleet.URL + " " + c.flags + " echo started"
		out, errs, code := fleetctl(t, strings.Fields(args)...)
		fleet.Close()
		if (out == "started\n") != c.starts || (code == 2) == c.starts {
			t.Errorf("%s: exit %d\n%s%s", args, code, out, errs)
		}
		warnsRightly := strings.Contains(errs, "warning") == strings.Contains(c.says, "warning")
		if !strings.Contains(errs, c.says) || !warnsRightly || strings.Contains(errs, "\x1b") {
			t.Errorf("%s: want %q, got %q", args, c.says, errs)
		}
	}
}

func TestRunHasItsJobExplainAndReport(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	answer := foldAnswer()
	answer.Params = map[string]string{proto.ParamCommand: "python jobs/fold.py", "key": "a matrix's secret"}
	reports := make(chan string, 2)
	fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPost {
			reports <- r.Header.Get("Authorization") + " " + string(body)
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	defer fleet.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("the-token\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const script = "import os, torch\nprint(os.environ)\ntorch.hold(600)"
	ask := "run --workload fold --seq-len 512 --token-file " + tokenFile + " --server " + fleet.URL
	t.Run("under the fleet's cap", func(t *testing.T) {
		code, out, errs := runWithScript(t, script, strings.Fields(ask+" python3 train.py")...)
		const lastLine = "\noomfleet: this job ran out of GPU memory at its cap of 564 MiB for fold"
		if code != 1 || !strings.Contains(errs, lastLine) {
			t.Fatalf("exit %d: %s", code, errs)
		}
		if strings.Contains(out, "the-token") || strings.Contains(out, "secret") {
			t.Errorf("the job was handed a secret: %s", out)
		}
		if len(reports) != 1 {
			t.Fatalf("%d reports arrived", len(reports))
		}
		report := <-reports
		isComplete := strings.HasPrefix(report, "Bearer the-token ") && strings.Contains(report, `"out_of_memory"`)
		if !isComplete || strings.Contains(report, ".py") {
			t.Errorf("the report is %s", report)
		}
	})

	// A cap of the user's own is none of the fleet's business, even within a job that has one from it.
	told := jobreport.Job{Cap: answer.Quota, Fleet: jobreport.Fleet{Servers: []string{fleet.URL}}}
	t.Setenv(jobreport.EnvJob, told.Encode())
	_, _, errs := runWithScript(t, script, strings.Fields("run --cap 564MiB python3 train.py")...)
	if len(reports) > 0 || !strings.Contains(errs, "at its cap of 564 MiB, when it needed 600 MiB or more. Raise") {
		t.Errorf("%d reports arrived, and the job said: %s", len(reports), errs)
	}
}
