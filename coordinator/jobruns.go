package coordinator

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// admitRun stores what a result says that it ran, and returns the result as the raft log is to have it. One that ran
// another version of the job than its cell's becomes a run on the wrong stack, so that versions never mix.
func (c *Coordinator) admitRun(ctx context.Context, result proto.Result) (proto.Result, error) {
	logged := result
	logged.Evidence.Manifest = nil
	logged.Evidence.Fork = nil
	logged.Evidence.Copy = ""
	for {
		view := c.registry.View()
		record := view.Records.Get(registry.Key{Origin: result.Origin, Cell: result.CellID})
		if result.Evidence.Manifest == nil || !isOpen(record, result) {
			return logged, nil
		}
		admitted := jobchange.Admit(view, record.Cell.Workload, result, c.now().UTC())
		if admitted.Conflict != "" {
			logged.Outcome = proto.OutcomeWrongStack
			logged.Why = admitted.Conflict
			logged.Evidence = proto.Evidence{Seconds: result.Evidence.Seconds, Runs: result.Evidence.Runs}
			return logged, nil
		}
		logged.Evidence.Copy = admitted.Copy
		if admitted.Job == nil {
			return logged, nil
		}
		stored, err := c.putJob(ctx, *admitted.Job)
		if stored {
			c.tellJobs(ctx, c.dispatch.Online())
		}
		if stored || err != nil {
			return logged, err
		}
	}
}

// isOpen reports whether a record, which may be nil, waits for a result.
func isOpen(record *registry.Record, r proto.Result) bool {
	return record != nil && slices.ContainsFunc(record.Open, func(open registry.OpenTask) bool {
		return open.Task.ID == r.Task && open.Task.Fence == r.Fence
	})
}

// mayBeOfOtherVersion reports whether a result comes from an agent that does not say what it ran, although it is for a
// spot check, or the job has several versions and another agent is known to have the right one.
func (c *Coordinator) mayBeOfOtherVersion(r proto.Result) bool {
	view := c.registry.View()
	record := view.Records.Get(registry.Key{Origin: r.Origin, Cell: r.CellID})
	isLost := r.Outcome == proto.OutcomeLost // its agent checks versions, but may not be listed again yet
	if record == nil || isLost || r.Evidence.Manifest != nil {
		return false
	}
	w := record.Cell.Workload
	online := c.dispatch.Online()
	isSender := func(a proto.AgentInfo) bool { return a.ID == r.Agent && a.WatchesJobs }
	if slices.ContainsFunc(online, isSender) {
		return false
	}
	if record.Recheck != nil {
		return true
	}
	if !view.Jobs.Known[w.JobID(r.Origin)].HasSeveralVersions() {
		return false
	}
	return slices.ContainsFunc(online, func(a proto.AgentInfo) bool {
		has := view.JobOn(a.ID, w)
		isPeer := a.Stack.Pool(a.Origin) == r.Stack.Pool(r.Origin)
		return isPeer && has.Status == registry.JobKnown && has.Workload.Equal(w)
	})
}
