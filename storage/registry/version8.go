package registry

import (
	"reflect"
	"slices"
)

// version8 is the version of commands and snapshots with anything that came with release 0.9.0.
const version8 = 8

// AllApplyVersion8 reports whether every coordinator has been upgraded to release 0.9.0 or later.
func AllApplyVersion8(members map[string]Member) bool {
	_, err := gate(version8, members)
	return err == nil
}

// needsVersion8 reports whether a command has anything that version 7 does not know.
func (c Command) needsVersion8() bool {
	if c.UpdateSuspicions != nil || (c.UpdateJobs != nil && c.UpdateJobs.hasSpotChecks()) {
		return true
	}
	return !reflect.DeepEqual(c, c.withoutVersion8Fields())
}

// withoutVersion8Fields drops the fields of version 8 that a cluster can do without during an upgrade.
func (c Command) withoutVersion8Fields() Command {
	if c.AddSweep != nil {
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.RecordAll = false
	}
	if c.UpdateJobs != nil {
		c.UpdateJobs = new(*c.UpdateJobs)
		c.UpdateJobs.Agents = slices.Clone(c.UpdateJobs.Agents)
		for i := range c.UpdateJobs.Agents {
			c.UpdateJobs.Agents[i].Copies = nil
		}
	}
	return c
}

// hasSpotChecks reports whether an update says anything that comes of a spot check.
func (u *UpdateJobs) hasSpotChecks() bool {
	items := len(u.SpotChecks) + len(u.ForgetSpotChecks) + len(u.Rechecks) + len(u.Confirm)
	hasNewCopyFields := slices.ContainsFunc(u.Put, func(job Job) bool { return job.hasVersion8Fields() })
	return items > 0 || u.Sweep != nil || hasNewCopyFields
}

func (j *Job) hasVersion8Fields() bool {
	return slices.ContainsFunc(j.Copies, func(c Copy) bool { return c.Pending || c.WatchedSince > 0 })
}

func (v View) hasVersion8Fields() bool {
	if len(v.Jobs.SpotChecks) > 0 || len(v.Suspicions) > 0 {
		return true
	}
	for _, job := range v.Jobs.Known {
		if job.hasVersion8Fields() {
			return true
		}
	}
	for _, agent := range v.Jobs.Agents {
		if len(agent.Copies) > 0 {
			return true
		}
	}
	for _, r := range v.Records.All() {
		if r.hasVersion8Fields() || slices.ContainsFunc(r.Earlier, (*Record).hasVersion8Fields) {
			return true
		}
	}
	return false
}

func (r *Record) hasVersion8Fields() bool {
	if r == nil {
		return false
	}
	return r.Recheck != nil || r.RecordsItself || len(r.Alike) > 0
}
