package child

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// wantsSteps reports whether a run must show which sizes its steps reach. Built-in workloads are known to reach theirs.
func wantsSteps(task proto.Task) bool {
	return task.Kind == proto.TaskRecord && task.Cell.Workload.IsUsersOwn()
}

// describeSteps takes a command's recording with its stacks, which may be nil, and the report of its process.
func describeSteps(rec *trace.Recording, report recorder.Report) (*proto.Steps, error) {
	watched := recording.Watched{Optimizers: report.Optimizers}
	if err := json.Unmarshal(report.Calls, &watched.Calls); err != nil {
		return nil, fmt.Errorf("read the calls of the job's modules: %w", err)
	}
	return recording.DescribeSteps(rec, watched), nil
}

// stepFiles is runner.Request.Steps. It is empty for a run that writes none.
type stepFiles string

// newStepFiles puts them beside the journal, where every run may write. A command's recorder reports its steps itself.
func (r *run) newStepFiles() stepFiles {
	if r.command != nil || r.journal == "" || !wantsSteps(r.task) {
		return ""
	}
	files := stepFiles(r.journal + ".steps")
	files.remove() // those of an agent that was killed
	return files
}

func (f stepFiles) remove() {
	if f == "" {
		return
	}
	for _, ending := range []string{runner.StepsSnapshot, runner.StepsCalls} {
		os.Remove(string(f) + ending) //nolint:errcheck // it may not exist, and the next run overwrites it
	}
}

// addTo gives the evidence of a run that has ended well its steps. If they cannot be read, the run does not count.
func (f stepFiles) addTo(e *proto.Evidence) {
	if f == "" || e.Phase != "done" || e.Exception != "" {
		return
	}
	var err error
	if e.Steps, err = f.read(); err != nil {
		e.Exception = "NotRecorded"
		e.Message = err.Error()
	}
}

// read returns nil if the runner is one that writes no such files.
func (f stepFiles) read() (*proto.Steps, error) {
	text, err := os.ReadFile(string(f) + runner.StepsCalls)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var watched recording.Watched
	if err == nil {
		err = json.Unmarshal(text, &watched)
	}
	if err != nil {
		return nil, fmt.Errorf("read the calls of the job's modules: %w", err)
	}

	var rec *trace.Recording
	if _, err := os.Stat(string(f) + runner.StepsSnapshot); err == nil {
		if rec, err = trace.Open(string(f)+runner.StepsSnapshot, 0); err != nil {
			return nil, err
		}
	}
	return recording.DescribeSteps(rec, watched), nil
}
