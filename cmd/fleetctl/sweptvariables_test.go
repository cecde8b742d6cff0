package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

// The caps of the job that serveWidths sweeps.
const (
	narrowCap = 1036 * proto.MiB
	wideCap   = 4138 * proto.MiB
)

// serveWidths serves a job that was swept with WIDTH=1024, and if hasNarrow also without that variable.
func serveWidths(t *testing.T, hasNarrow bool) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	w := serveWorld(t, traceDir)
	cell := quotatest.Cell(256, 1, 0)
	cell.Workload = proto.Workload{Name: "job"}
	if hasNarrow {
		sweepCell(w, proto.OriginMeasured, cell, proto.GiB)
	}
	cell.Env = map[string]string{"WIDTH": "1024"}
	sweepCell(w, proto.OriginMeasured, cell, 4*proto.GiB)
}

func TestAJobGetsTheCapForItsOwnValueOfASweptVariable(t *testing.T) {
	question := []string{"--workload=job", "--seq-len=256", "--gpu=H200", "--driver=" + quotatest.Driver}
	run := append(append([]string{"run"}, question...), "printenv", "OOMFLEET_CAP_BYTES")
	forShell := append([]string{"quota", "recommend", "--format=env"}, question...)
	const pod = `"oomfleet/workload": "job", "oomfleet/seq-len": "256", "oomfleet/gpu": "H200"`
	for _, test := range []struct {
		hasNarrow bool
		name      string
		value     string
		// want is 0 for a refusal.
		want proto.Bytes
	}{
		{true, "UNRELATED", "1", narrowCap},
		{true, "WIDTH", "1024", wideCap},
		{true, "WIDTH", "2048", 0},
		{false, "WIDTH", "1024", wideCap},
		{false, "UNRELATED", "1", 0},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			serveWidths(t, test.hasNarrow)
			admit := startWebhookForEnv(t, "--format=kubernetes", "--driver="+quotatest.Driver)
			patch := admit(pod, fmt.Sprintf(`{"name": %q, "value": %q}`, test.name, test.value))
			t.Setenv(test.name, test.value)
			started, errs, _ := fleetctl(t, run...)
			lines, _, _ := fleetctl(t, forShell...)
			if test.want == 0 {
				if started+lines != "" || strings.Contains(patch, "/spec") {
					t.Errorf("run gives %q, the shell %q, and the pod %s", started, lines, patch)
				}
				return
			}
			bytes := fmt.Sprint(int64(test.want))
			if started != bytes+"\n" || !strings.Contains(patch, bytes) || !strings.Contains(lines, test.want.InMiB()) {
				t.Errorf("run gives %q and %s, the shell %q, and the pod %s", started, errs, lines, patch)
			}
		})
	}
}

func TestASweptVariableThatCannotBeSeenOrPassedOnIsNamed(t *testing.T) {
	serveWidths(t, true)
	driver := "--driver=" + quotatest.Driver
	admit := startWebhookForEnv(t, "--format=kubernetes", driver)
	const pod = `"oomfleet/workload": "job", "oomfleet/seq-len": "256", "oomfleet/gpu": "H200"`
	patch := admit(pod, `{"name": "WIDTH", "valueFrom": {"configMapKeyRef": {}}}`)
	if strings.Contains(patch, "/spec") || !strings.Contains(patch, "depends on WIDTH") {
		t.Errorf("the pod gets %s", patch)
	}

	t.Setenv("WIDTH", "1024")
	screen, _, _ := fleetctl(t, "quota", "recommend", "--workload=job", "--seq-len=256", driver)
	if !strings.Contains(screen, "env -u WIDTH fleetctl run") {
		t.Errorf("the line to paste keeps the variable:\n%s", screen)
	}

	file := filepath.Join(t.TempDir(), "job.tsv")
	for env, want := range map[string]string{"none": "\tWIDTH\n", "WIDTH=1024": "\tWIDTH=1024\n"} {
		_, errs, code := fleetctl(t, "slurm", "table", "--workload=job", "--from=256", "--to=256", "--env="+env,
			driver, "--output", file)
		table, err := os.ReadFile(file)
		if code != exitcode.OK || err != nil || !strings.Contains(string(table), want+"256\t") {
			t.Errorf("after the exit code %d, %s and %v, the table is %q", code, errs, err, table)
		}
	}
}
