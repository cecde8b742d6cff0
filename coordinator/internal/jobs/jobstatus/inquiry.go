package jobstatus

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/suspicion"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Stage is where a suspicion stands. It is read off the cell of the reported size, which is measured like any other.
type Stage int

const (
	// Reported means that no run could tell anything: the card was full, the cap was known to be too low, or the job
	// had several processes.
	Reported Stage = iota
	// Unswept means that no matrix has run the job with these settings, on this GPU model and driver.
	Unswept
	// Changed means that the hosts have another version of the job by now, which is not measured yet.
	Changed
	// Waiting means that no agent takes the run.
	Waiting
	// NoPolicy, AtLimit and Paused mean that the size is measured now only if an operator asks.
	NoPolicy
	AtLimit
	Paused
	// Due means that a policy is about to measure the size, and Running that this is under way.
	Due
	Running
	// Fits and RunFailed say how a run ended that was asked for after the last report.
	Fits
	RunFailed
	// Over means that the answer has been corrected, or that no job has reported for a day.
	Over
)

// Inquiry is a suspicion with what the fleet is doing about it.
type Inquiry struct {
	*registry.Suspicion
	Stage Stage
	// Size is how to measure it. It is set from the stage Waiting on, except for Over.
	Size ReportedSize
	// Run is set for Fits and RunFailed.
	Run *registry.Run
	// sweeps counts those that a policy has started for these reports, and next is when it may start another.
	sweeps int
	next   time.Time
}

// CanStart reports whether the size is waiting to be measured, and could be now.
func (i Inquiry) CanStart() bool { return i.Stage >= NoPolicy && i.Stage <= Due }

// ListInquiries returns one for each suspicion, the oldest first.
func ListInquiries(f Fleet) []Inquiry {
	return lists.Map(f.Survey.View().ListSuspicions(), f.Inquire)
}

// Inquire finds out where one suspicion stands.
func (f Fleet) Inquire(s *registry.Suspicion) Inquiry {
	i := Inquiry{Suspicion: s}
	v := f.Survey.View()
	gpu := suspicion.FindGPU(v, s)
	switch {
	case f.Now.Sub(s.Last) >= suspicion.QuietTime:
		i.Stage = Over
	case s.Kind == registry.SuspectLowCap, s.Kind == registry.SuspectFullCard,
		s.Kind == registry.SuspectSeveralProcesses:
		i.Stage = Reported
	case gpu == nil:
		i.Stage = Unswept
	default:
		i.Stage = i.findStage(f, f.Survey.Find(gpu, v.JobOn(gpu.ID, s.Cell.Workload)))
	}
	return i
}

// findStage also fills in the rest of the inquiry. d is the job on the GPU that would measure the size.
func (i *Inquiry) findStage(f Fleet, d jobchange.Deployment) Stage {
	v := f.Survey.View()
	size, isSwept := findReportedSize(i.Suspicion, d)
	hasMovedOn := !d.Workload.Equal(i.Cell.Workload)
	switch {
	case d.Status == registry.JobChanged, d.HasDoubts() && (hasMovedOn || !isSwept):
		return Changed
	case !isSwept:
		return Unswept
	case hasMovedOn:
		return Over
	}
	i.Size = size
	record := cmp.Or(v.Records.Get(size.key()), &registry.Record{})
	isRunning := len(record.Sweeps) > 0 && !hasFinished(v, record)
	i.Run = findRunSince(v, record, i.Last)
	switch {
	case i.isExplainedBy(record):
		return Over
	case !isRunning && i.Run != nil && i.Run.Outcome.Verdict() == proto.VerdictPass:
		return Fits
	case !isRunning && i.Run != nil:
		return RunFailed
	case !f.hasAgentFor(d):
		return Waiting
	case isRunning:
		return Running
	}
	return i.askPolicy(f, d, record)
}

// isExplainedBy reports whether the fleet has found since the first report that the size needs as much as jobs say.
func (i *Inquiry) isExplainedBy(record *registry.Record) bool {
	if !slices.ContainsFunc(record.Runs, func(run registry.Run) bool { return !run.AppliedTime.Before(i.First) }) {
		return false
	}
	if i.Kind == registry.SuspectLargerTensors && !suspicion.IsLarger(i.Peak, suspicion.PeakOfTensors(record)) {
		return true
	}
	return needsMoreThan(record, i.Cap)
}

// hasFinished reports whether a cell has settled, and no sweep waits for another recording of it.
func hasFinished(v registry.View, r *registry.Record) bool {
	waits := func(id proto.MatrixID) bool { return v.Sweeps[id].Missing(r) > 0 }
	return r.Settled != nil && !slices.ContainsFunc(r.Sweeps, waits)
}

// findRunSince returns the last recording of a cell that a sweep has asked for since some time, or nil.
func findRunSince(v registry.View, r *registry.Record, since time.Time) *registry.Run {
	at := slices.IndexFunc(r.Sweeps, func(id proto.MatrixID) bool { return !v.Sweeps[id].Submitted.Before(since) })
	for i, run := range slices.Backward(r.Runs) {
		if at >= 0 && run.Index > v.Sweeps[r.Sweeps[at]].Index && run.Kind == proto.TaskRecord {
			return &r.Runs[i]
		}
	}
	return nil
}

// hasAgentFor reports whether an agent with a deployment's version of the job takes work on its GPU model and driver.
func (f Fleet) hasAgentFor(d jobchange.Deployment) bool {
	return slices.ContainsFunc(f.Online, func(a proto.AgentInfo) bool {
		if a.Stack.Pool(a.Origin) != d.Pool() || !statustext.TakesWork(a) {
			return false
		}
		has := f.Survey.View().JobOn(a.ID, d.Workload)
		return has.Status != registry.JobChanged && has.Workload.Equal(d.Workload)
	})
}

// askPolicy returns the stage of a size that is waiting to be measured.
func (i *Inquiry) askPolicy(f Fleet, d jobchange.Deployment, record *registry.Record) Stage {
	v := f.Survey.View()
	policies := findPolicies(listPolicies(v, f.Policies), d)
	if len(policies) == 0 {
		return NoPolicy
	}
	i.Size.Policy = policies[0].Sweep.ID
	// Jobs that keep failing for a reason of their own must not use up the day's runs at once.
	pauses := []time.Duration{time.Minute, time.Hour, 6 * time.Hour}
	for _, id := range record.Sweeps {
		sweep := v.Sweeps[id]
		if isAutomatic(sweep, registry.TriggerReport) && !sweep.Submitted.Before(i.First) {
			i.next = sweep.Submitted.Add(pauses[min(i.sweeps, len(pauses)-1)])
			i.sweeps++
		}
	}
	switch {
	case countToday(v, d, registry.TriggerReport, f.Now) >= policies[0].MaxPerDay:
		return AtLimit
	case f.Now.Before(i.next):
		return Paused
	}
	return Due
}

// isAutomatic reports whether a policy has started a sweep of a single size for some reason.
func isAutomatic(sweep *registry.Sweep, kind proto.TriggerKind) bool {
	return sweep.IsForReport() && sweep.Reported.Automatic && sweep.HasTrigger(kind)
}

// countToday counts the sweeps that one kind of report has started for a job on a GPU model within a day.
func countToday(v registry.View, d jobchange.Deployment, kind proto.TriggerKind, now time.Time) (count int) {
	for _, sweep := range v.Sweeps {
		isRecent := isAutomatic(sweep, kind) && now.Sub(sweep.Submitted) < recentFor
		if isRecent && isOfJob(v.ReportedRecord(sweep), d) {
			count++
		}
	}
	return count
}

// FindDue returns the size that a policy should measure now. A job has one measured at a time, and waits for its spot
// checks and sweeps, since their outcome may explain all its reports. Sizes that have had no run come first, and among
// them the largest.
func FindDue(v registry.View, inquiries []Inquiry, statuses []Status) (Inquiry, bool) {
	open := listOpenSweeps(v, registry.TriggerReport)
	due := lists.Keep(inquiries, func(i Inquiry) bool {
		isRunning := func(s *registry.Sweep) bool { return i.Size.isOfJob(v.ReportedRecord(s)) }
		return i.Stage == Due && !slices.ContainsFunc(open, isRunning) && !IsBusy(statuses, i.Origin, i.Cell)
	})
	if len(due) == 0 {
		return Inquiry{}, false
	}
	return slices.MinFunc(due, func(a, b Inquiry) int {
		return cmp.Or(a.sweeps-b.sweeps, cmp.Compare(b.Boundary, a.Boundary))
	}), true
}

// listOpenSweeps returns the sweeps of single sizes with some triggers whose end the leader has not seen yet.
func listOpenSweeps(v registry.View, kinds ...proto.TriggerKind) []*registry.Sweep {
	return lists.Keep(v.ListReportSweeps(), func(s *registry.Sweep) bool {
		return s.Reported.Ended == 0 && s.HasTrigger(kinds...)
	})
}

// IsBusy reports whether a cell's version of its job is being checked or swept on its GPU model and driver.
func IsBusy(statuses []Status, origin proto.Origin, cell proto.Cell) bool {
	return slices.ContainsFunc(statuses, func(s Status) bool {
		isOfCell := s.Pool() == proto.PoolOf(origin, cell.GPU, cell.Driver) && s.Workload.Equal(cell.Workload)
		return isOfCell && s.Activity != Idle && s.Obstacle == NoObstacle
	})
}
