package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
)

const (
	runsFile = "../../agent/sim/testdata/esmfold_h200_runs.jsonl"
	traceDir = "../../agent/sim/traces"
)

// realRun is one line of the runs file: a run of the real model on a real GPU.
type realRun struct {
	Model     string            `json:"model"`
	SeqLen    int               `json:"seq_len"`
	Batch     int               `json:"batch"`
	ChunkSize int               `json:"chunk_size"`
	Stem      string            `json:"stem"`
	Trunk     string            `json:"trunk"`
	Env       map[string]string `json:"env"`
	CapKind   string            `json:"cap_kind"`
	CapBytes  int64             `json:"cap_bytes"`
	Outcome   string            `json:"outcome"`
	Allocated int64             `json:"peak_allocated_bytes"`
	Reserved  int64             `json:"peak_reserved_bytes"`
	Retries   int               `json:"num_alloc_retries"`
}

func (r realRun) trace() string {
	name := fmt.Sprintf("L%d_B%d", r.SeqLen, r.Batch)
	if r.ChunkSize > 0 {
		name += fmt.Sprintf("_c%d", r.ChunkSize)
	}
	return filepath.Join(traceDir, name+".parquet")
}

func readRealRuns(t *testing.T) []realRun {
	t.Helper()
	f, err := os.Open(runsFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var out []realRun
	for s := bufio.NewScanner(f); s.Scan(); {
		var r realRun
		if err := json.Unmarshal(s.Bytes(), &r); err != nil {
			t.Fatal(err)
		}
		out = append(out, r)
	}
	return out
}

// fleetctl runs one command line in this process.
func fleetctl(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs bytes.Buffer
	code = program().Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
	return out.String(), regexp.MustCompile(`(?m)^working: .*\n`).ReplaceAllString(errs.String(), ""), code // only a slow machine shows progress
}

// leftOut says why a row is not compared by trace replay; empty for the others.
func (r realRun) leftOut() string {
	switch {
	case r.Model != "esmfold_v1" || r.Stem != "bfloat16" || r.Trunk != "float32":
		return "another program than the traces'"
	case r.Outcome == "error":
		return "the run never started: its settings were refused"
	case r.CapKind == "none" && r.Reserved > 130<<30:
		return "no cap: it met the physical end of the card"
	}
	for name := range r.Env {
		if name != "PYTORCH_CUDA_ALLOC_CONF" && name != "PYTORCH_ALLOC_CONF" {
			return name + " changes the program"
		}
	}
	if strings.Contains(r.Env["PYTORCH_CUDA_ALLOC_CONF"], "per_process_memory_fraction") {
		return "per_process_memory_fraction is a cap of its own"
	}
	if _, err := os.Stat(r.trace()); err != nil {
		return "no trace of its cell"
	}
	return ""
}

func (r realRun) args() []string {
	args := []string{"trace", "replay", r.trace(), "--json"}
	if r.CapKind != "none" {
		args = append(args, "--cap", fmt.Sprint(r.CapBytes), "--kind", r.CapKind)
	}
	for name, value := range r.Env {
		args = append(args, "--env", name+"="+value)
	}
	return args
}

// TestReplayRefusesWhatItCannotKnow: wrong questions exit with 2 and one
// sentence that names what is wrong.
func TestReplayRefusesWhatItCannotKnow(t *testing.T) {
	l384 := traceDir + "/L384_B1.parquet"
	broken := filepath.Join(t.TempDir(), "broken.parquet")
	if err := os.WriteFile(broken, []byte("PAR1 not a trace PAR1"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args []string
		says string
	}{
		"another variable":   {[]string{l384, "--env", "NVIDIA_TF32_OVERRIDE=0"}, "NVIDIA_TF32_OVERRIDE"},
		"both names":         {[]string{l384, "--env", "PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True", "--env", "PYTORCH_ALLOC_CONF=expandable_segments:False"}, "different values"},
		"same name twice":    {[]string{l384, "--env", "PYTORCH_ALLOC_CONF=expandable_segments:True", "--env", "PYTORCH_ALLOC_CONF=expandable_segments:False"}, "twice"},
		"bad setting":        {[]string{l384, "--env", "PYTORCH_CUDA_ALLOC_CONF=expandable_segments:true"}, "True or False"},
		"other backend":      {[]string{l384, "--env", "PYTORCH_CUDA_ALLOC_CONF=backend:cudaMallocAsync"}, "cudaMallocAsync"},
		"no unit":            {[]string{l384, "--cap", "11 gigs"}, "MiB or GiB"},
		"no cap":             {[]string{l384, "--cap", "0"}, "more than 0"},
		"cap without a unit": {[]string{l384, "--cap", "11012"}, "11012 bytes, too small for any job: add a unit such as MiB or GiB"},
		"unknown kind":       {[]string{l384, "--kind", "gpu"}, "allocator, process, device"},
		"no such file":       {[]string{"nowhere.parquet"}, "nowhere.parquet"},
		"a digest":           {[]string{strings.Repeat("a", 64)}, "fleetctl trace get"},
		"setting first":      {[]string{"nowhere.parquet", "--env", "PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:12"}, "at least 20"},
		"not a trace":        {[]string{broken}, "broken.parquet"},
		"no file":            {nil, "usage"},
		"unknown flag":       {[]string{l384, "--limit", "1"}, "--limit"},
		"env without equals": {[]string{l384, "--env", "X"}, "KEY=VALUE"},
	} {
		t.Run(name, func(t *testing.T) {
			stdout, stderr, code := fleetctl(t, append([]string{"trace", "replay"}, c.args...)...)
			if code != exitcode.Usage || stdout != "" || !strings.Contains(stderr, c.says) {
				t.Errorf("exit %d, stdout %q, stderr %q; want exit 2 and a sentence with %q", code, stdout, stderr, c.says)
			}
		})
	}
}

// TestBoundaryOfTheContract: the example that the contract gives.
func TestBoundaryOfTheContract(t *testing.T) {
	stdout, stderr, code := fleetctl(t, "trace", "boundary", traceDir+"/L512_B1_c64.parquet", "--json")
	if code != 0 {
		t.Fatal(stderr)
	}
	var d recording.Boundary
	if err := json.Unmarshal([]byte(stdout), &d); err != nil {
		t.Fatal(err)
	}
	const MiB = 1 << 20
	if d.Boundary.Boundary != 10662*MiB || d.LowestPass != 10464*MiB || len(d.FailBands) != 1 ||
		d.FailBands[0].From != 10652*MiB || d.FailBands[0].To != 10660*MiB || !d.BandsKnown {
		t.Errorf("got %s", stdout)
	}
}
