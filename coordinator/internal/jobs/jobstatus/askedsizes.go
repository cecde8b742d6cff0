package jobstatus

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A size that somebody has had measured follows its job's matrix: once that has finished a later sweep on some GPU
// model and driver, the size is submitted there too. That costs nothing unless the driver, the torch or the job is new.
// A size with parameters that no matrix has follows every matrix of its workload, and their spot checks too, since it
// gets none of its own.

// FollowedRollouts finds the sizes to submit, and remembers which have been. A new leader submits some once more, which
// changes nothing. The zero value is ready.
type FollowedRollouts struct {
	tally registry.Tally
	// followed has the raft index of the last sweep that a job's sizes have followed.
	followed map[jobOnPool]uint64
}

// jobOnPool is one combination of a workload's parameters, on one GPU model and driver.
type jobOnPool struct {
	pool    proto.Pool
	variant string
}

// SizesToFollow are the cells of one job on one GPU model and driver. They name no version of the job and no torch.
type SizesToFollow struct {
	Origin proto.Origin
	Cells  []proto.Cell
	// HasMatrix says that some matrix has their parameters.
	HasMatrix bool

	job   jobOnPool
	index uint64
}

// sweptJob is a version of a job that a matrix's sweep or a spot check has run on a GPU model and driver.
type sweptJob struct {
	origin   proto.Origin
	on       proto.Stack
	workload proto.Workload
	index    uint64
	// sweep is nil for a spot check.
	sweep *registry.Sweep
}

// MarkFollowed notes that some sizes have been submitted.
func (f *FollowedRollouts) MarkFollowed(sizes SizesToFollow) {
	if f.followed == nil {
		f.followed = map[jobOnPool]uint64{}
	}
	f.followed[sizes.job] = sizes.index
}

// ListDue returns the sizes that have a finished sweep to follow, on whose GPUs an agent takes work.
func (f *FollowedRollouts) ListDue(v registry.View, online []proto.AgentInfo) (due []SizesToFollow) {
	asked := lists.Keep(v.ListReportSweeps(), func(s *registry.Sweep) bool {
		return s.HasTrigger(registry.TriggerQuestion)
	})
	if len(asked) == 0 {
		return nil
	}

	swept := listSweptJobs(v)
	jobOf := func(s *registry.Sweep) string {
		return string(s.Origin) + variant.Key(v.ReportedRecord(s).Cell.Workload)
	}
	for _, sweeps := range lists.Group(asked, jobOf) {
		workload := v.ReportedRecord(sweeps[0]).Cell.Workload
		leaders, hasMatrix := findLeaders(swept[workloadName{sweeps[0].Origin, workload.Name}], workload)
		for _, leader := range leaders {
			job := jobOnPool{leader.on.Pool(leader.origin), variant.Key(workload)}
			if f.followed[job] == leader.index || !f.isReady(v, leader, online) {
				continue
			}
			if cells := listFollowers(v, sweeps, leader); len(cells) > 0 {
				due = append(due, SizesToFollow{leader.origin, cells, hasMatrix, job, leader.index})
			}
		}
	}
	return due
}

type workloadName struct {
	origin proto.Origin
	name   string
}

// listSweptJobs returns those of each workload, the oldest first.
func listSweptJobs(v registry.View) map[workloadName][]sweptJob {
	var all []sweptJob
	for _, s := range v.Sweeps {
		isOfMatrix := !s.IsForReport() && !s.IsSpotCheck() && !s.HasTrigger(proto.TriggerRepeat)
		if s.Cancelled || !isOfMatrix {
			continue
		}
		for _, stack := range v.StacksOf(s) {
			on := proto.Stack{GPU: stack.GPU, Driver: stack.Driver}
			for _, version := range v.VersionsOn(s, on) {
				all = append(all, sweptJob{s.Origin, on, version, s.Index, s})
			}
		}
	}
	for check := range maps.Values(v.Jobs.SpotChecks) {
		if check.Outcome == registry.SpotCheckSame {
			on := proto.Stack{GPU: check.Stack.GPU, Driver: check.Stack.Driver}
			all = append(all, sweptJob{check.Origin, on, check.Workload, check.Index, nil})
		}
	}
	slices.SortStableFunc(all, func(a, b sweptJob) int { return cmp.Compare(a.index, b.index) })

	byName := map[workloadName][]sweptJob{}
	for _, job := range all {
		name := workloadName{job.origin, job.workload.Name}
		byName[name] = append(byName[name], job)
	}
	return byName
}

// findLeaders returns what the sizes of a job follow on each GPU model and driver, and whether a matrix has that job.
func findLeaders(ofWorkload []sweptJob, workload proto.Workload) (leaders []sweptJob, hasMatrix bool) {
	own := lists.Keep(ofWorkload, func(job sweptJob) bool {
		return job.sweep != nil && job.workload.CompareVariants(workload) == 0
	})
	if len(own) > 0 {
		ofWorkload = own
	}

	for _, onPool := range lists.Group(ofWorkload, func(job sweptJob) proto.Stack { return job.on }) {
		leaders = append(leaders, onPool[len(onPool)-1])
	}
	return leaders, len(own) > 0
}

// isReady reports whether a job has finished its cells on its GPUs, and an agent there still has that version.
func (f *FollowedRollouts) isReady(v registry.View, job sweptJob, online []proto.AgentInfo) bool {
	isOnPool := func(cells registry.StackCells) bool { return cells.GPU == job.on.GPU && cells.Driver == job.on.Driver }
	if job.sweep != nil && slices.ContainsFunc(f.tally.InWork(v, job.sweep), isOnPool) {
		return false
	}

	return slices.ContainsFunc(online, func(a proto.AgentInfo) bool {
		if a.Stack.Pool(a.Origin) != job.on.Pool(job.origin) || !jobchange.TakesCells(a) {
			return false
		}
		has := jobchange.Installed(v, a, job.workload)
		hasJob := has.Status != registry.JobChanged && has.Status != registry.JobAbsent
		return hasJob && has.Workload.Equal(job.workload)
	})
}

// listFollowers returns the cells of some sweeps as they would run beside a swept job. It leaves out those that never
// had a result, and those that have been submitted there since.
func listFollowers(v registry.View, sweeps []*registry.Sweep, leader sweptJob) []proto.Cell {
	cells := map[proto.CellID]proto.Cell{}
	for _, s := range sweeps { // the oldest comes first
		record := v.ReportedRecord(s)
		cell := record.Cell
		isThere := cell.GPU == leader.on.GPU && cell.Driver == leader.on.Driver
		cell.GPU = leader.on.GPU
		cell.Driver = leader.on.Driver
		cell.Torch = ""
		cell.CUDA = ""
		cell.Workload = cell.Workload.WithJobVersion("")
		if text, isCommand := leader.workload.Command(); isCommand {
			cell.Workload = cell.Workload.WithCommand(text)
		}

		canRun := jobchange.HasResult(record) && cell.Workload.CheckCommandParams() == nil
		switch {
		case s.Index > leader.index && isThere:
			delete(cells, cell.ID())
		case s.Index < leader.index && !s.Cancelled && canRun:
			cells[cell.ID()] = cell
		}
	}
	return slices.SortedFunc(maps.Values(cells), proto.Cell.Compare)
}

// areOnlyAskedFor reports whether no cell among some has a sweep but those of sizes that were asked for.
func areOnlyAskedFor(v registry.View, records []*registry.Record) bool {
	isOther := func(id proto.MatrixID) bool { return !v.Sweeps[id].HasTrigger(registry.TriggerQuestion) }
	hasOther := func(r *registry.Record) bool { return slices.ContainsFunc(r.Sweeps, isOther) }
	return !slices.ContainsFunc(records, hasOther)
}
