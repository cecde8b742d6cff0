//go:build long

package recorder_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	agentchild "github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestStepsAreFoundOnRealTorch(t *testing.T) {
	short := func(reached int) []reach.Shortfall {
		return []reach.Shortfall{{SeqLen: 512, Batch: 16, Trains: true, Reached: reached}}
	}
	wants := map[string]struct {
		shortfalls []reach.Shortfall
		rises      bool
	}{
		"one_line_for_both_phases": {shortfalls: short(301)},
		"without_modules":          {shortfalls: short(0)},
		"keeps_outputs":            {rises: true},
		"compiled":                 {},
		"keeps_losses":             {},
		"loops_over_layers":        {},
	}
	found := recordSteps(t, "testdata/jobs/steps.py")
	for name, want := range wants {
		steps := found[name].steps
		if steps == nil || len(steps.Kinds) == 0 {
			t.Errorf("%s has no steps", name)
			continue
		}
		cell := reach.Cell{SeqLen: 512, Batch: 16, Recordings: []*proto.Steps{steps}}
		shortfalls := reach.FindShortfalls([]reach.Cell{cell}, true)
		if !slices.Equal(shortfalls, want.shortfalls) || steps.Rises != want.rises {
			t.Errorf("%s has the shortfalls %+v, with the steps %+v", name, shortfalls, steps)
		}
		if hasRisingLoop := len(steps.Loops) > 0; hasRisingLoop != want.rises {
			t.Errorf("%s has the loops %+v", name, steps.Loops)
		}
	}
}

// recordedJob is what the recorder has made of one process.
type recordedJob struct {
	steps     *proto.Steps
	recording *trace.Recording
	report    recorder.Report
}

// recordSteps runs a script that prints a name for each of its processes.
func recordSteps(t *testing.T, script string) map[string]recordedJob {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	order := recorder.Order{Answers: t.TempDir(), Stacks: true, Inputs: true, Weights: true}
	var err error
	order.Hook, err = agentchild.InstallRecorder(filepath.Join(order.Answers, "hook"))
	must(err)
	var stderr strings.Builder
	job := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), script)
	job.Env = order.Environ(onVirtualGPU(t))
	job.Stderr = &stderr
	output, err := job.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, stderr.String())
	}
	reports, err := agentchild.Reports(order.Answers)
	must(err)
	found := map[string]recordedJob{}
	for line := range strings.Lines(string(output)) {
		var name string
		var pid int
		_, err := fmt.Sscan(line, &name, &pid)
		must(err)
		report := reports[slices.IndexFunc(reports, func(r recorder.Report) bool { return r.PID == pid })]
		watched := recording.Watched{Optimizers: report.Optimizers}
		must(json.Unmarshal(report.Calls, &watched.Calls))
		rec, err := trace.Open(filepath.Join(order.Answers, report.Snapshot), 0)
		must(err)
		found[name] = recordedJob{recording.DescribeSteps(rec, watched), rec, report}
	}
	return found
}
