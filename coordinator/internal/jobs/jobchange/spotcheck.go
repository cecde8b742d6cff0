package jobchange

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// MaxChecksPerDay is how many spot checks a job gets on one GPU model and driver within a day, besides those at a
	// policy's interval. A file that some other program keeps rewriting would otherwise keep the GPUs busy.
	MaxChecksPerDay = 48
	day             = 24 * time.Hour
	// maxCells keeps a spot check within a raft entry. Further cells get the next one.
	maxCells = 10_000
	// SweepName is the name of every spot check's sweep, so that a matrix's name never stands for one.
	SweepName = "spot-check"
)

// Order asks for a spot check of a deployment.
type Order struct {
	Reason registry.SpotCheckReason
	// Policy is the sweep whose rollout policy asks for it, if there is one, and Margin is that policy's.
	Policy proto.MatrixID
	Margin proto.Bytes
	// Targets are the cells, in the order in which they are to run.
	Targets []Target
	// Agent, if set, is to make the runs if it can.
	Agent proto.AgentID
}

// Target is a cell to record. It is compared with the recordings of the cell Of or, if Limit is set, must need no more
// than that.
type Target struct {
	Cell  proto.Cell
	Of    proto.CellID
	Limit proto.Bytes
}

// ListTargets returns those of a deployment's cells that have a result, the largest first.
func (s *Survey) ListTargets(d Deployment, records []*registry.Record) []Target {
	job := s.view.Jobs.Known[d.JobID()]
	records = lists.Keep(records, HasResult)
	slices.SortFunc(records, func(a, b *registry.Record) int {
		return cmp.Or(cmp.Compare(needOf(b), needOf(a)), b.Cell.Compare(a.Cell))
	})
	return lists.Map(records[:min(len(records), maxCells)], func(record *registry.Record) Target {
		target := Target{Cell: record.Cell, Of: record.Key.Cell}
		r := record.InForce()
		wasPredicted := r.Recording() == nil && r.FilledCard() == nil
		if wasPredicted || len(findStrangers(job, record)) > 0 {
			target.Limit = max(r.FailedQuota(), cmp.Or(r.Settled, &registry.Settlement{}).Boundary.Boundary)
		}
		return target
	})
}

// Start returns the update that starts a spot check. A copy that the fleet does not know is stored as pending.
func Start(v registry.View, d Deployment, order Order, now time.Time) registry.UpdateJobs {
	name := proto.NewCopyID(fmt.Appendf(nil, "%v %d", d.key(), v.AppliedIndex))
	check := registry.SpotCheck{
		Sweep:    proto.MatrixID(SweepName + "-" + name),
		Reason:   order.Reason,
		Origin:   d.Origin,
		Workload: d.Workload,
		Job:      d.JobID(),
		Stack:    d.Stack,
		Copy:     d.State.Copy,
		Trial:    cmp.Or(findTrial(v, d.JobID(), d.State.Copy), string(name)),
		Cells:    len(order.Targets),
		Margin:   max(order.Margin, registry.Tolerance),
		Index:    v.AppliedIndex,
		Started:  now,
	}
	if last := d.LastCheck(v); last != nil && last.Outcome == registry.SpotCheckFailed {
		check.Failures = last.Failures + 1
		check.Why = last.Why
	}
	update := registry.UpdateJobs{SpotChecks: []registry.SpotCheck{check}}
	trigger := proto.RolloutTrigger{Kind: proto.TriggerSpotCheck, Of: order.Policy, Agent: order.Agent}
	update.Sweep = &registry.AddSweep{
		ID:      check.Sweep,
		Name:    SweepName,
		Origin:  d.Origin,
		Search:  proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone},
		Rollout: &proto.Rollout{Trigger: &trigger},
	}
	torch := chooseTorch(v, d)
	for rank, target := range order.Targets {
		cell := target.Cell
		cell.Workload = d.Workload.WithJobVersion(check.Trial)
		cell.Torch = torch.Torch
		cell.CUDA = torch.CUDA
		update.Sweep.Cells = append(update.Sweep.Cells, cell)
		update.Rechecks = append(update.Rechecks, registry.SetRecheck{
			Key:     registry.Key{Origin: d.Origin, Cell: cell.ID()},
			Recheck: registry.Recheck{Of: target.Of, Limit: target.Limit, Rank: rank, Recordings: 1},
		})
	}
	if v.Jobs.Known[check.Job] != nil { // its new revision has the agents told of the trial
		update.Put = []registry.Job{withCopy(v, d.Origin, d.InstalledJob, now)}
	}
	return update
}

// findTrial returns the version under which a copy is being checked on some stack, or "".
func findTrial(v registry.View, job proto.JobID, id proto.CopyID) string {
	for _, check := range v.Jobs.SpotChecks {
		if check.IsRunning() && check.Job == job && check.Copy == id {
			return check.Trial
		}
	}
	return ""
}

// chooseTorch returns the stack that a check's cells name. It is zero unless other agents of the pool have another
// torch, since an agent with a rare one takes only cells that name it.
func chooseTorch(v registry.View, d Deployment) proto.Stack {
	for _, gpu := range v.Inventory.GPUs {
		isPeer := gpu.Online && gpu.Stack.Pool(gpu.Origin) == d.Pool()
		if isPeer && stackFor(d.Workload, gpu.Stack) != d.Stack {
			return d.Stack
		}
	}
	return proto.Stack{}
}

// ListChecks returns the spot checks of all copies of a deployment's job on its GPU model and driver, oldest first.
func (d Deployment) ListChecks(v registry.View) []*registry.SpotCheck {
	id := d.JobID()
	return v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool { return c.Job == id && c.Pool() == d.Pool() })
}

// LastCheck returns the running or else the last spot check of a deployment's copy, or nil.
func (d Deployment) LastCheck(v registry.View) *registry.SpotCheck {
	for _, check := range slices.Backward(d.ListChecks(v)) {
		isOwn := check.Copy == d.State.Copy || (check.Copy == "" && d.Status != registry.JobChanged)
		if isOwn && (check.Stack == d.Stack || check.IsRunning()) {
			return check
		}
	}
	return nil
}

// FollowsMiss reports whether a version was found by the spot check after a miss. No daily limit holds its sweep back.
func FollowsMiss(v registry.View, w proto.Workload) bool {
	return len(v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool {
		return c.Reason == registry.SpotCheckForReport && c.Trial == w.JobVersion()
	})) > 0
}

// CannotCheck reports whether the spot check of an agent's copy has failed or was cancelled, so that the copy may stay
// without a version for long.
func CannotCheck(v registry.View, origin proto.Origin, has registry.InstalledJob) bool {
	id := has.Workload.JobID(origin)
	checks := v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool { return c.Job == id && c.Copy == has.State.Copy })
	if has.Status != registry.JobChanged || len(checks) == 0 {
		return false
	}
	last := checks[len(checks)-1]
	return last.Outcome == registry.SpotCheckFailed || last.Outcome == registry.SpotCheckCancelled || last.Failures > 0
}

// HasReachedLimit reports whether a deployment's job has had MaxChecksPerDay.
func (d Deployment) HasReachedLimit(v registry.View, now time.Time) bool {
	today := lists.Keep(d.ListChecks(v), func(c *registry.SpotCheck) bool {
		return c.Reason != registry.SpotCheckForInterval && now.Sub(c.Started) < day
	})
	return len(today) >= MaxChecksPerDay
}

// CountRecorded returns how many cells of a running spot check have run.
func CountRecorded(v registry.View, check *registry.SpotCheck) int {
	return len(lists.Keep(listRecords(v, check), hasRun))
}

// listRecords returns the cells that belong to a spot check alone, in the order of their ranks.
func listRecords(v registry.View, check *registry.SpotCheck) (records []*registry.Record) {
	sweep := cmp.Or(v.Sweeps[check.Sweep], &registry.Sweep{})
	for _, id := range sweep.Cells {
		if r := v.Records.Get(registry.Key{Origin: sweep.Origin, Cell: id}); r.Recheck != nil {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b *registry.Record) int { return a.Recheck.Rank - b.Recheck.Rank })
	return records
}

// FindTrialOn returns the version under which the agents of a pool run a copy while it is checked there, or "".
func FindTrialOn(v registry.View, pool proto.Pool, job proto.JobID, id proto.CopyID) string {
	for _, check := range v.Jobs.SpotChecks {
		if !check.IsRunning() || check.Job != job || check.Pool() != pool {
			continue
		}
		isFirstLook := check.Copy == "" && v.Jobs.Known[job].VersionedCopy(id) != nil
		if isFirstLook || check.Copy == id {
			return check.Trial
		}
	}
	return ""
}

// FindForgettable returns the spot checks that neither the daily limit nor any status needs any more.
func FindForgettable(v registry.View, now time.Time) (ids []proto.MatrixID) {
	type subject struct {
		stack   proto.Stack
		job     proto.JobID
		version string
		reason  registry.SpotCheckReason
	}
	hasLater := map[subject]bool{}
	all := v.Jobs.ListSpotChecks(func(*registry.SpotCheck) bool { return true })
	for _, check := range slices.Backward(all) {
		about := subject{check.Stack, check.Job, check.Workload.JobVersion(), check.Reason}
		isOver := !check.IsRunning() && v.Sweeps[check.Sweep] == nil
		isOld := now.Sub(check.Started) >= day
		isReplaced := hasLater[about] && (isOld || check.Reason == registry.SpotCheckForInterval)
		isOrphan := isOld && v.Jobs.Known[check.Job].CopyOfVersion(about.version) == nil
		if isOver && (isReplaced || isOrphan) {
			ids = append(ids, check.Sweep)
		}
		hasLater[about] = true
	}
	return ids
}
