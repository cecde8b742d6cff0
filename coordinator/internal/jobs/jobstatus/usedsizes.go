package jobstatus

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/suspicion"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// FindDueUse returns the first of some sizes in use that a policy should measure now, to lower its quota.
//
// Such a size has a daily limit of its own, and no miss waits for it. It waits for the job's misses, spot checks and
// sweeps, and for the last size in use, since each of them may change its quota.
func FindDueUse(f Fleet, mostUsedFirst []registry.Suspicion) (Inquiry, bool) {
	v := f.Survey.View()
	policies := listPolicies(v, f.Policies)
	open := listOpenSweeps(v, registry.TriggerReport, registry.TriggerUse)
	statuses := sync.OnceValue(func() []Status { return List(f) })

	for _, use := range mostUsedFirst {
		gpu := suspicion.FindGPU(v, &use)
		if gpu == nil {
			continue
		}
		d := f.Survey.Find(gpu, v.JobOn(gpu.ID, use.Cell.Workload))
		covering := findPolicies(policies, d)
		if len(covering) == 0 || countToday(v, d, registry.TriggerUse, f.Now) >= covering[0].MaxPerDay {
			continue
		}

		size, isSwept := findReportedSize(&use, d)
		isRunning := func(s *registry.Sweep) bool { return size.isOfJob(v.ReportedRecord(s)) }
		isFree := isSwept && isAtRest(d, use.Cell) && !slices.ContainsFunc(open, isRunning)
		if !isFree || wasTried(v, size) || !f.hasAgentFor(d) || IsBusy(statuses(), use.Origin, use.Cell) {
			continue
		}

		size.Policy = covering[0].Sweep.ID
		size.IsInUse = true
		size.Agent = "" // no host is in doubt
		return Inquiry{Suspicion: &use, Stage: Due, Size: size}, true
	}
	return Inquiry{}, false
}

// isAtRest reports whether a deployment has the version of a cell's job, and all of its results.
func isAtRest(d jobchange.Deployment, cell proto.Cell) bool {
	hasVersion := d.Status != registry.JobChanged && d.Workload.Equal(cell.Workload)
	return hasVersion && !d.HasDoubts() && d.InWork() == 0
}

// wasTried reports whether a size is in work or has failed, or a policy has had it measured for its use before.
func wasTried(v registry.View, size ReportedSize) bool {
	record := v.Records.Get(size.key())
	if record == nil {
		return false
	}
	isForUse := func(id proto.MatrixID) bool { return v.Sweeps[id].HasTrigger(registry.TriggerUse) }
	return record.Settled == nil || record.State() == proto.CellFailed || slices.ContainsFunc(record.Sweeps, isForUse)
}
