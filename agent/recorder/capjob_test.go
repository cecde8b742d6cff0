package recorder_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

const jobCap, jobReserve = 500 * proto.MiB, 1200 * proto.MiB

// inbox stands in for a coordinator. Like one, it refuses unknown fields.
type inbox struct {
	mu      sync.Mutex // guards the rest
	reports []jobreport.Report
	tokens  []string
}

func (in *inbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var report jobreport.Report
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields()
	if decoder.Decode(&report) != nil || r.URL.Path != "/v1/reports" {
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.reports = append(in.reports, report)
	in.tokens = append(in.tokens, r.Header.Get("Authorization"))
}

func (in *inbox) taken() ([]jobreport.Report, []string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.reports, in.tokens
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// job is a Python script on the stand-in for torch.
type job struct {
	python, script string
	env            []string
	// signal is sent once the script has printed a line.
	signal syscall.Signal
}

// ending is all that a job's user sees.
type ending struct{ status, stdout, stderr string }

// underCap returns the job with the hook, as a fleet's job is started.
func (j job) underCap(t *testing.T, fleet jobreport.Fleet) job {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "sitecustomize.py"), []byte(recorder.CapHook()), 0o600); err != nil {
		t.Fatal(err)
	}
	told := jobreport.Job{Cap: jobCap, Reserve: jobReserve, Description: "fold, length 512, batch 1", Fleet: fleet,
		Question: jobreport.Question{Workload: "fold", SeqLen: 512, Batch: 1}}
	env := append([]string{"PYTHONPATH=" + torchtest.StandIn(t), jobreport.EnvJob + "=" + told.Encode()}, j.env...)
	j.env = recorder.CapEnviron(env, folder, int64(jobCap))
	return j
}

func (j job) run(t *testing.T) ending {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, j.python, "-c", "import os, signal, sys, time, torch\n"+j.script)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=" + torchtest.StandIn(t)}, j.env...)
	cmd.Dir = t.TempDir()
	var stdout, stderr bytes.Buffer
	cmd.Stderr = &stderr
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	output := bufio.NewReader(pipe)
	if j.signal != 0 {
		output.ReadString('\n')      //nolint:errcheck // a job that ends early shows in its status
		cmd.Process.Signal(j.signal) //nolint:errcheck // as above
	}
	if _, err := stdout.ReadFrom(output); err != nil {
		t.Fatal(err)
	}
	cmd.Wait() //nolint:errcheck // the status says how it ended
	return ending{cmd.ProcessState.String(), stdout.String(), stderr.String()}
}
