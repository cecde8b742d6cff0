package diff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// jobChanged begins the Change of a report on two versions of a job.
const jobChanged = "The job changed"

// DescribeSweepChange names what a sweep's stored verdict is about: DescribeChange, and what is new in its job.
// job may be nil.
func DescribeSweepChange(from, to proto.Stack, job *proto.JobChange) string {
	if job == nil {
		return DescribeChange(from, to)
	}
	return describeWithJob(from, to, jobChanged+": "+job.Changed)
}

func isSameStack(from, to proto.Stack) bool {
	return IsUpgraded(from, from, to) && from.Torch == to.Torch
}

func describeWithJob(from, to proto.Stack, job string) string {
	if isSameStack(from, to) {
		return job
	}
	return DescribeChange(from, to) + ". " + job
}

// nameJobChange says in a report's lead how the two sides' versions of the job differ, if they do.
func (d *Document) nameJobChange(before, after side, groups [][]pair) {
	changed := lists.Keep(groups, func(pairs []pair) bool {
		return !pairs[0].before.Workload.Equal(pairs[0].after.Workload)
	})
	if len(changed) == 0 {
		return
	}
	// A sweep says what has changed in only one of its jobs.
	explained := slices.IndexFunc(changed, func(pairs []pair) bool {
		return after.changedSince(pairs[0].before.Workload)+before.changedSince(pairs[0].after.Workload) != ""
	})
	old := changed[max(0, explained)][0].before.Workload
	next := changed[max(0, explained)][0].after.Workload
	verdict := d.Short()
	d.Report.Change = describeWithJob(verdict.From, verdict.To, describeJobChange(before, after, old, next))
	d.Report.isAboutJob = isSameStack(verdict.From, verdict.To)
}

func describeJobChange(before, after side, old, next proto.Workload) string {
	if changed := after.changedSince(old); changed != "" {
		return jobChanged + ": " + changed
	}
	if changed := before.changedSince(next); changed != "" {
		return jobChanged + " back to what it was before this: " + changed
	}
	if old.JobID("") != next.JobID("") {
		return jobChanged + ": its command line"
	}
	name := func(w proto.Workload) string { return cmp.Or(w.JobVersion(), "the first") }
	return fmt.Sprintf("%s: version %s to %s", jobChanged, name(old), name(next))
}

// changedSince returns what was new in a side's job, if it was swept to follow that version.
func (s side) changedSince(w proto.Workload) string {
	if r := s.Report.Rollout; r != nil && r.Job != nil && r.Job.From.Equal(w) {
		return r.Job.Changed
	}
	return ""
}
