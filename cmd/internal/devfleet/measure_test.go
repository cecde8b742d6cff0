//go:build long

package devfleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

var lineToMeasure = regexp.MustCompile(`(?m)fleetctl (quota recommend .*--measure)$`)

// followLineToMeasure runs a command that must fail, and returns the line that it prints as its way on.
func (w *world) followLineToMeasure(command string) (line string) {
	w.t.Helper()
	first := w.cli(strings.Fields(command)...)
	found := lineToMeasure.FindStringSubmatch(first.out + first.errors)
	if first.code == 0 || found == nil {
		w.t.Fatalf("fleetctl %s ends with %d, and has no way on:\n%s%s", command, first.code, first.out, first.errors)
	}

	then := w.cli(strings.Fields(found[1])...)
	hasProgress := strings.Contains(then.errors, "Measuring it in the sweep")
	if then.code != 0 || !hasProgress || lineToMeasure.MatchString(then.out+then.errors) {
		w.t.Fatalf("fleetctl %s ends with %d:\n%s%s", found[1], then.code, then.out, then.errors)
	}
	w.want(0, "", command)
	return found[1]
}

func TestEachLineToMeasureWorksWhenPasted(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Drivers: oneDriver()})
	w.finish(w.submitLengths(RecordedDriver, "64"))

	line := w.followLineToMeasure("quota recommend --seq-len 80")
	w.followLineToMeasure("quota recommend --seq-len 64 --param recycles=0 --json")
	w.followLineToMeasure("run --seq-len 120 --origin simulated true")

	if again := w.cli(strings.Fields(line)...); again.code != 0 || again.errors != "" {
		t.Errorf("the same line again ends with %d:\n%s", again.code, again.errors)
	}
	w.want(0, "... and 3 single sizes;", "matrix list")
	w.want(0, "size asked for", "matrix list --all")
	w.want(2, "a single length", "quota recommend --seq-len 64..80 --measure")
	w.want(2, "needs a fleet", "quota recommend --seq-len 64 --measure --server none")
	w.want(2, "this cannot be measured", "quota recommend --seq-len 64 --param stem=int4 --measure")
}

// benchmarkJob is the script of the tutorial, in one precision.
const benchmarkJob = `import sys

import torch
from torch import nn

length, batch = map(int, sys.argv[1:])
layer = nn.TransformerEncoderLayer(1024, nhead=16, batch_first=True)
model = nn.TransformerEncoder(layer, num_layers=2).to("cuda").eval()
with torch.no_grad():
    model(torch.randn(batch, length, 1024, device="cuda"))
`

// BenchmarkMeasure sweeps a script on a virtual GPU. It then takes turns between --measure at a new size within the
// sweep and a fresh run of the script at that size, and reports how many fresh runs the first takes as long as.
func BenchmarkMeasure(b *testing.B) {
	folder := b.TempDir()
	job := filepath.Join(folder, "job.py")
	matrix := filepath.Join(folder, "matrix.yaml")
	for file, text := range map[string]string{
		job: benchmarkJob,
		matrix: "{apiVersion: oomfleet/v1, name: job, workload: {command: job}, " +
			"axes: {seq_len: [256, 512, 1024], batch: 16}}",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			b.Fatal(err)
		}
	}

	const card = "RTX 5090"
	python := torchtest.CUDAPython(b)
	program := filepath.Join(built, "fleetctl")
	flags := []string{"--gpu", card, "--python", python, "--command", "job=python " + job + " {seq_len} {batch}"}
	fleet := startForBenchmark(b,
		Config{Binary: program, DataDir: b.TempDir(), Agent: AgentVirtual, Agents: 1, AgentArgs: flags})
	timeCommand := func(args ...string) time.Duration {
		command := exec.CommandContext(b.Context(), program, args...)
		command.Env = append(os.Environ(), "OOMFLEET_SERVER="+fleet.API())
		began := time.Now()
		if text, err := command.CombinedOutput(); err != nil {
			b.Fatalf("fleetctl %q: %v\n%s", args, err, text)
		}
		return time.Since(began)
	}
	timeCommand("matrix", "submit", matrix, "--wait")

	var measuring, fresh time.Duration
	for length := 301; b.Loop(); length += 10 {
		size := strconv.Itoa(length)
		measuring += timeCommand("quota", "recommend", "--workload=job", "--seq-len", size, "--batch=16", "--measure")
		timeCommand("matrix", "status", "asked-size", "--wait") // so that its fit does not slow the fresh run down
		fresh += timeCommand("internal", "virtual", "--gpu", card, "--no-values", "--", python, job, size, "16")
	}
	b.ReportMetric(measuring.Seconds()/float64(b.N), "s/measure")
	b.ReportMetric(fresh.Seconds()/float64(b.N), "s/fresh-run")
	b.ReportMetric(measuring.Seconds()/fresh.Seconds(), "fresh-runs/measure")
}

func startForBenchmark(b *testing.B, cfg Config) *Fleet {
	fleet, err := New(cfg)
	if err != nil {
		b.Fatal(err)
	}

	ended := make(chan error, 1)
	go func() { ended <- fleet.Run(b.Context()) }()
	select {
	case <-fleet.Ready():
	case err := <-ended:
		b.Fatalf("the fleet has ended: %v", err)
	}

	b.Cleanup(func() {
		if err := <-ended; err != nil {
			b.Errorf("the fleet ended badly: %v", err)
		}
	})
	return fleet
}
