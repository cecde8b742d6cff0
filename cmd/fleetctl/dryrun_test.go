//go:build long

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// largeJob holds 40 GiB, saves over a checkpoint, and with an argument takes more once its loss is low.
const largeJob = `import sys, torch
x = torch.ones(10 << 30, device="cuda")
torch.cuda.mem_get_info()
torch.save(x[:1 << 20].clone(), "model.pt")
if len(sys.argv) > 1 and x.mean().item() < 0.1:
    y = x * 2
`

const guessingJob = `import sys, torch
torch.fft.rfft(torch.ones(int(sys.argv[1]), 1 << 24, device="cuda"))`

// catchingJob divides by a made-up count, and goes on silently when that fails.
const catchingJob = `import torch
x = torch.ones(1 << 20, device="cuda")
try:
    print(1 / int((x != x).sum()))
except ZeroDivisionError:
    pass
`

// samplingJob does work that needs no more memory, but only for some losses.
const samplingJob = `import torch
x = torch.ones(1 << 20, device="cuda")
loss = (x * 2).mean().item()
if 0.31 < loss < 0.32:
    x * 2
`

// wantScreen saves a script as job.py and runs a command, whose screen must have some sentences.
func wantScreen(t *testing.T, script string, wanted []string, args ...string) string {
	t.Helper()
	err := os.WriteFile("job.py", []byte(script), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := program().Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	for _, want := range wanted {
		if code != exitcode.OK || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Fatalf("exit code %d; want %q in:\n%s", code, want, &out)
		}
	}
	return out.String()
}

func TestADoubtedLineCanBeVouchedFor(t *testing.T) {
	python := torchtest.CUDAPython(t)
	t.Chdir(t.TempDir())
	dryRun := []string{"measure", "--no-gpu", "--gpu", "H100", "--", python, "job.py"}

	screen := wantScreen(t, samplingJob, []string{
		"job.py:3 (`", "`) reads made-up values, job.py:4 (`if ", "`) branches on them, and job.py:5 (`",
		"`) then may use the GPU",
		"the estimate leaves", "--vouch job.py:4 --",
	}, dryRun...)
	if strings.Contains(screen, "test run 1") {
		t.Errorf("a test run cannot change this verdict:\n%s", screen)
	}
	lines := strings.Split(strings.TrimSpace(screen), "\n")
	advised := strings.Fields(lines[len(lines)-1])[1:]
	wantScreen(t, samplingJob, []string{"test run 2 of 2", "safe only if what you vouched for is true"}, advised...)

	wantScreen(t, catchingJob, []string{"job.py:4 caught ZeroDivisionError (division by zero) and went on"}, dryRun...)
}

func TestDryRun(t *testing.T) {
	python := torchtest.CUDAPython(t)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"job.py": largeJob, "model.pt": "precious"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(want int, args ...string) (stdout, stderr string) {
		t.Helper()
		var out, errs bytes.Buffer
		if code := program().Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}); code != want {
			t.Fatalf("%v: exit code %d, want %d\n%s", args, code, want, &errs)
		}
		return out.String(), errs.String()
	}
	var saved struct {
		Virtual  bool
		Fits     string
		Guessed  []string
		Boundary proto.Bytes `json:"boundary_bytes"`
		Cap      proto.Bytes `json:"allocator_cap_bytes"`
	}
	readRecording := func() {
		t.Helper()
		saved.Cap = 0
		out, _ := run(exitcode.OK, "trace", "boundary", "job.memory.parquet", "--json")
		if err := json.Unmarshal([]byte(out), &saved); err != nil {
			t.Fatal(err)
		}
	}

	_, screen := run(exitcode.Partial, "measure", "--no-gpu", "--gpu", "RTX 5090", "--budget", "32GiB", "--", python, "job.py")
	if readRecording(); !saved.Virtual || saved.Guessed != nil || saved.Fits != "no" || saved.Boundary != 40980*proto.MiB || saved.Cap < saved.Boundary {
		t.Errorf("a job larger than its card: %+v\n%s", saved, screen)
	}
	for _, want := range []string{"at job.py:2", "NO: one tensor of 40960 MiB at job.py:2 is larger than"} {
		if !strings.Contains(screen, want) {
			t.Errorf("no %q in:\n%s", want, screen)
		}
	}
	if strings.Contains(screen, "batch") || strings.Contains(screen, "test run") || strings.Contains(screen, "size itself") {
		t.Errorf("want no test run, and no advice on the batch or on sizing:\n%s", screen)
	}
	if text, err := os.ReadFile("model.pt"); string(text) != "precious" {
		t.Errorf("the checkpoint holds %q (%v)", text, err)
	}

	out, _ := run(exitcode.OK, "measure", "--json", "--no-gpu", "--gpu", "H100", "--", python, "job.py", "more")
	readRecording()
	namesBranch := len(saved.Guessed) == 1 && strings.Contains(saved.Guessed[0], "job.py:5 (`if ")
	if saved.Cap != 0 || saved.Fits != "unknown" || !namesBranch {
		t.Errorf("a job that decides by its loss: %+v", saved)
	}
	if strings.Contains(out, "allocator_cap_bytes") || !strings.Contains(out, `"estimate_bytes"`) {
		t.Errorf("want an estimate and no cap: %s", out)
	}

	run(exitcode.OK, "measure", "--no-gpu", "--gpu", "H100", "--vary", "batch=2,4", "--", python, "-c", guessingJob, "{batch}")
	models, _ := filepath.Glob("*.memory.program")
	if out, _ = run(exitcode.OK, "program", "predict", models[0], "--batch", "3", "--json"); strings.Contains(out, "allocator_cap_bytes") || !strings.Contains(out, `"guessed"`) {
		t.Errorf("a memory model forgot its guesses: %s", out)
	}
}
