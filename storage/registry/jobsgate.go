package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// withoutJobFields drops what a command says of a job's files, which version 6 does not know.
func (c Command) withoutJobFields() Command {
	if c.TakeResult != nil {
		c.TakeResult = new(*c.TakeResult)
		evidence := &c.TakeResult.Result.Evidence
		evidence.Manifest = nil
		evidence.Copy = ""
		evidence.Allocations = ""
	}
	if c.AddSweep != nil && c.AddSweep.Rollout != nil && c.AddSweep.Rollout.Job != nil {
		rollout := *c.AddSweep.Rollout
		rollout.Job = nil
		if rollout.Trigger != nil {
			rollout.Trigger = new(*rollout.Trigger)
			rollout.Trigger.Kind = proto.TriggerNewStack
		}
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.Rollout = &rollout
	}
	return c
}

// needsJobs reports whether a command would lose its point without version 7.
func (c Command) needsJobs() bool {
	return c.UpdateJobs != nil || (c.AddSweep != nil && hasSpotChecks(c.AddSweep.Rollout))
}

func hasSpotChecks(r *proto.Rollout) bool {
	return r != nil && r.Policy != nil && r.Policy.SpotCheckSeconds != 0
}

// hasJobFields reports whether a view says anything of a job's files.
func (v View) hasJobFields() bool {
	if v.Jobs.Index > 0 {
		return true
	}
	for _, sweep := range v.Sweeps {
		if hasSpotChecks(sweep.Rollout) || sweep.rollout().Job != nil {
			return true
		}
	}
	for _, r := range v.Records.All() {
		if r.hasJobFields() || slices.ContainsFunc(r.Earlier, (*Record).hasJobFields) {
			return true
		}
	}
	return false
}

func (r *Record) hasJobFields() bool {
	saysWhatRan := func(run Run) bool { return run.Copy != "" || run.Allocations != "" }
	return r != nil && slices.ContainsFunc(r.Runs, saysWhatRan)
}
