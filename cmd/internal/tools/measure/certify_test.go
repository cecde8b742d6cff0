package measure

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// prelude numbers a script's runs from 0.
const prelude = `import os, sys, time, types, torch, nvidia_libraries as nvidia
with open(sys.argv[1], "a") as f: run = f.tell(); f.write(".")
`

// recordScript records a script on the stand-ins for torch and NVIDIA's libraries.
func recordScript(t *testing.T, script string, env ...string) *Measurement {
	t.Helper()
	var errs bytes.Buffer
	dir := t.TempDir()
	job := Job{Command: []string{"python3", "-c", prelude + script, filepath.Join(dir, "runs")}, Env: append(torchtest.Env(t, torchtest.StandIn(t)), env...), Stderr: &errs}
	m, err := Record(t.Context(), job, Options{Output: filepath.Join(dir, "job.parquet")})
	if err != nil || m.Outcome != Passed {
		t.Fatalf("%+v, %v\n%s", m, err, &errs)
	}
	return m
}

func TestCertifyEndsWithACapThatPassed(t *testing.T) {
	const compiles = `sys.modules["torch._dynamo.utils"] = types.SimpleNamespace(counters={"inductor": {"fxgraph_cache_hit" if run else "fxgraph_cache_miss": 1}})` + "\n"
	for name, c := range map[string]struct {
		script, runs string // MiB, and + for a pass
		holds        bool
		cap          proto.Bytes
	}{
		"needs more later":   {"torch.hold(500 if run else 300)", "300 500+ 498 506+", true, 506},
		"cold compile":       {compiles + "torch.hold(500 if run else 300)", "500+ 498 506+", true, 506},
		"cold needs more":    {compiles + "torch.hold(300 if run else 500)", "500+ 498+ 506+", false, 506},
		"misses the cap":     {"a = torch.hold(300); run > 2 and torch.hold(96)", "300+ 298 304 404+", false, 404},
		"shrinks its batch":  {"try: torch.hold(300)\nexcept RuntimeError: torch.hold(150)", "300+ 298 304+", true, 304},
		"cuDNN does without": {"a = torch.hold(200); torch.convolve(100)", "300+ 298+ 304+", false, 304},
		"cannot run twice":   {"torch.hold(300); assert not run", "300 304", false, 0},
		"fails under a cap":  {"torch.hold(30000 if 'OOMFLEET_RECORD_QUOTA' in os.environ else 300)", "300 304 24822", false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := recordScript(t, c.script)
			if err := m.Certify(t.Context()); err != nil {
				t.Fatal(err)
			}
			var runs []string
			for _, r := range m.Certified.Runs {
				runs = append(runs, fmt.Sprintf("%d%s", r.Quota/proto.MiB, map[Outcome]string{Passed: "+"}[r.Outcome]))
			}
			n, want := m.Needs[0], c.cap*proto.MiB
			if strings.Join(runs, " ") != c.runs || m.Certified.Holds != c.holds || m.Certified.PassedCap != want || n.AllocatorCap != want || n.Result.Cap != want || m.HasCap() != (want > 0) {
				t.Errorf("runs %s, cap %v; want %s, %v: %+v", runs, n.AllocatorCap, c.runs, want, m.Certified)
			}
			if saved, err := trace.Open(n.Trace, 0); err != nil || saved.Meta.PeakReserved != n.Result.Least() || len(n.Result.Warnings) > 0 {
				t.Errorf("the file is not the recording that answers (%v), or there are warnings: %q", err, n.Result.Warnings)
			}
		})
	}
}
