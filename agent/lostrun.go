package agent

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// A run can kill its agent: when a container is out of host memory, Kubernetes has all its processes killed. The task
// would then go from agent to agent for ever. No coordinator can tell that death from a broken connection, so the
// agent keeps a note on disk during each run. If it finds one when it starts, it reports that run as lost, which
// counts against the cell as a crash does. So such a death counts only once the agent is back.

// runNoteFile has the result that holds if the agent dies now.
const runNoteFile = "running.json"

const lostWhy = "the agent died during this run, most likely because the host's memory ran out: " +
	"give the agent's pod or machine more memory (see fleetctl help failures)"

func (a *Agent) runNotePath() string { return filepath.Join(a.cfg.WorkDir, runNoteFile) }

// observeWithNote waits for the task's turn among the agent's siblings, and runs it with a note on disk.
func (a *Agent) observeWithNote(ctx context.Context, task proto.Task, on probe.Description) (probe.Observation, error) {
	endTurn, err := a.deps.Siblings.awaitTurn(ctx, task.CellID)
	if err != nil {
		return probe.Observation{}, err
	}
	defer endTurn()
	defer a.keepRunNote(ctx, task, on)()
	return a.observeJob(ctx, task, on)
}

// keepRunNote writes the note, and keeps it until remove is called or ctx ends. A drain removes it too, since
// whoever stops an agent may kill it when that takes too long.
func (a *Agent) keepRunNote(ctx context.Context, task proto.Task, on probe.Description) (remove func()) {
	lost := a.result(task, on, probe.Observation{})
	lost.Outcome = proto.OutcomeLost
	lost.Why = lostWhy
	text, err := json.Marshal(lost)
	if err == nil {
		err = os.WriteFile(a.runNotePath(), text, 0o600) // no sync: the kernel keeps it when the process dies
	}
	if err != nil {
		a.log.Warn("cannot note the run, free disk space in the work folder", "error", err)
	}
	return inBackground(ctx, func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-a.drain.begun:
		}
		a.removeRunNote()
	})
}

func (a *Agent) removeRunNote() {
	if err := os.Remove(a.runNotePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.log.Warn("cannot remove the note of a run from the work folder", "error", err)
	}
}

// recoverLostRun puts the run into the outbox during which the last agent of this work folder died, if one did.
func (a *Agent) recoverLostRun() {
	text, err := os.ReadFile(a.runNotePath())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	defer a.removeRunNote()
	var lost proto.Result
	if err == nil {
		err = json.Unmarshal(text, &lost)
	}
	if err != nil {
		a.log.Warn("skipping an unreadable note of a run from before the restart", "error", err)
		return
	}
	a.log.Warn("the agent died during a run, most likely because the host's memory ran out",
		"task", lost.Task, "cell", lost.CellID)
	a.deps.Siblings.suspect(lost.CellID)
	a.keep(&entry{Result: lost})
}
