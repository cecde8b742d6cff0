//go:build long

package devfleet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

// TestIdleOnlyAgentBesideAProcess: an agent on a card with a desktop ends its run each time a
// process appears, more often than a cell has attempts, and its sweep ends with the
// same boundaries as one on a card that nobody else uses.
func TestIdleOnlyAgentBesideAProcess(t *testing.T) {
	t.Parallel()
	held, neighbour := newGate(t), filepath.Join(t.TempDir(), "neighbour")
	w := start(t, Config{Agents: 2, AgentArgs: []string{"--sim-arg", "--fault=slow=" + held.path, "--sim-odd", "display=400MiB",
		"--only-when-idle", "--resume-after", "1s", "--sim-neighbour", neighbour}})
	w.gate = held
	file := filepath.Join(t.TempDir(), "shared.yaml")
	text := "{apiVersion: oomfleet/v1, name: shared, workload: {name: esmfold}, target: {gpu: H200}, axes: {seq_len: [128, 256], driver: installed}, search: {checks: 0}}"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	id := ask[coordinator.SubmitReply](w, "matrix", "submit", file, "--origin", "simulated").Matrix.ID
	for i := range 6 {
		use, reason := "8GiB", "process 5000002 holds 8.00 GiB of the GPU"
		if i%2 == 1 {
			use, reason = "unlisted 600MiB", "processes that the driver does not list hold 600.00 MiB of the GPU"
		}
		w.running(2)
		appeared := time.Now()
		if err := os.WriteFile(neighbour, []byte(use), 0o600); err != nil {
			t.Fatal(err)
		}
		await(t, "the runs end", func() bool {
			return !slices.ContainsFunc(living(t, w.program), func(p proc) bool { return strings.HasSuffix(p.args, "internal simrun") })
		})
		t.Logf("%s: both runs were gone after %v", use, time.Since(appeared).Round(time.Millisecond))
		await(t, "both agents say why they wait", func() bool {
			list, err := w.client().Agents(t.Context())
			return err == nil && len(list.Agents) == 2 && !slices.ContainsFunc(list.Agents, func(a proto.AgentInfo) bool {
				return a.State != proto.AgentWaiting || a.Reason != reason
			})
		})
		if err := os.Remove(neighbour); err != nil {
			t.Fatal(err)
		}
	}
	got := w.finish(id)
	if got.Counts.Failed != 0 || len(got.Cells) != 4 {
		t.Fatalf("counts %+v", got.Counts)
	}
	for _, c := range got.Cells {
		alone, err := sim.TruthOf(sim.Config{}, identity(c))
		if err != nil || c.Boundary.Boundary != alone.Boundary() {
			t.Errorf("cell %s: boundary %v, want %v (%v)", c.ID, c.Boundary.Boundary, alone.Boundary(), err)
		}
	}
	for _, name := range w.agents() {
		for line := range strings.Lines(w.logs()[name]) {
			if strings.Contains(line, "run finished") && !strings.Contains(line, "outcome=pass") && !strings.Contains(line, "outcome=oom") {
				t.Errorf("an attempt was lost: %s", line)
			}
		}
	}
}

// identity is the cell that a row of a report describes.
func identity(c proto.CellReport) proto.Cell {
	return proto.Cell{
		Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize,
		Env: c.Env, QuotaKind: c.QuotaKind, Step: proto.DefaultStep,
	}
}
