package jobstatus

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/suspicion"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Stage is how far the fleet has got with a suspicion.
//
// Under a policy, it records the reported size in a spot check of that one cell. For a swept size, any difference is a
// new version of the job. If another size needs more than the answer, the nearest swept cell is recorded next.
// That tells a changed job from a formula that has missed. Only in the second case does a check run follow, whose
// result is evidence.
type Stage int

const (
	// Reported means that no run could tell anything: the card was full, or the cap was known to be too low.
	Reported Stage = iota
	// Unmeasured means that the fleet does not record the size by itself.
	Unmeasured
	// AtLimit means that the policy has had its runs for the day.
	AtLimit
	// Recording means that the fleet's own run is under way, or about to start.
	Recording
	// Waiting means that no agent takes that run.
	Waiting
	// Fits means that the fleet's own run needed no more than before.
	Fits
	// RunFailed means that the fleet's own run crashed.
	RunFailed
	// Confirmed means that the fleet's own run needed more too, and that the answer is being corrected.
	Confirmed
	// Over means that the answer has been corrected, or that no job has reported for a day.
	Over
)

// Inquiry is where a suspicion stands.
type Inquiry struct {
	*registry.Suspicion
	Stage Stage
	// Check is the last spot check of its size, or nil.
	Check *registry.SpotCheck
	// Matrix is the name of the matrix that has the job, if any is known.
	Matrix string
	// CheckRun is the check run to add now, or nil.
	CheckRun *registry.AddCheck
}

// ListInquiries returns one for each suspicion, the oldest first.
func ListInquiries(v registry.View, statuses []Status, now time.Time) []Inquiry {
	return lists.Map(v.ListSuspicions(), func(s *registry.Suspicion) Inquiry {
		c := newCase(v, s, now)
		onPool := lists.Keep(statuses, func(status Status) bool { return c.isOnPool(status.Deployment) })
		inquiry := Inquiry{Suspicion: s, Check: c.last()}
		inquiry.Stage = c.findStage(onPool)
		for _, status := range onPool {
			inquiry.Matrix = status.Matrix
			if inquiry.Stage == Confirmed && c.isRunBy(status) {
				inquiry.CheckRun = c.planCheckRun(status)
			}
		}
		return inquiry
	})
}

// reportCase is a suspicion with the spot checks that its size has had.
type reportCase struct {
	*registry.Suspicion
	view   registry.View
	now    time.Time
	checks []*registry.SpotCheck
}

func newCase(v registry.View, s *registry.Suspicion, now time.Time) reportCase {
	id := s.Cell.ID()
	checks := v.Jobs.ListSpotChecks(func(check *registry.SpotCheck) bool {
		isCurrent := check.IsRunning() || check.Ended.After(s.First) || now.Sub(check.Started) < recentFor
		return check.Reported == id && check.Origin == s.Origin && isCurrent
	})
	return reportCase{s, v, now, checks}
}

func (c reportCase) last() *registry.SpotCheck {
	if len(c.checks) == 0 {
		return nil
	}
	return c.checks[len(c.checks)-1]
}

// outcome returns how the last spot check ended, or the one so many before it. It is "" if there is none.
func (c reportCase) outcome(before int) registry.SpotCheckOutcome {
	if before >= len(c.checks) {
		return ""
	}
	return c.checks[len(c.checks)-1-before].Outcome
}

func (c reportCase) needsRun() bool {
	return c.Kind == registry.SuspectOutOfMemory || c.Kind == registry.SuspectLargerTensors
}

func (c reportCase) isOnPool(d jobchange.Deployment) bool {
	isSameJob := d.Workload.WithoutVersion().Equal(c.Cell.Workload.WithoutVersion())
	return isSameJob && d.Pool() == proto.PoolOf(c.Origin, c.Cell.GPU, c.Cell.Driver)
}

// isRunBy reports whether a deployment has the version that the answer was for, and a policy.
func (c reportCase) isRunBy(s Status) bool {
	return s.Policy != nil && c.isOnPool(s.Deployment) && s.Workload.Equal(c.Cell.Workload)
}

// hasMissed reports whether the reported size needed more, while the swept cell that followed was the same.
func (c reportCase) hasMissed() bool {
	return c.outcome(1) == registry.SpotCheckMissed && c.outcome(0) == registry.SpotCheckSame
}

func (c reportCase) findStage(onPool []Status) Stage {
	at := slices.IndexFunc(onPool, c.isRunBy)
	isDue := at >= 0 && c.findTarget(onPool[at].Deployment) != nil
	switch {
	case c.now.Sub(c.Last) >= suspicion.QuietTime, c.needsRun() && c.isCorrected(onPool):
		return Over
	case !c.needsRun():
		return Reported
	case c.last().IsRunning() && at >= 0 && onPool[at].Obstacle == NoAgent:
		return Waiting
	case c.last().IsRunning():
		return Recording
	case isDue && hasHadItsRuns(c.view, onPool[at], c.now) && c.outcome(0) != registry.SpotCheckSame:
		return AtLimit
	case c.outcome(0) == registry.SpotCheckNewVersion, c.outcome(0) == registry.SpotCheckMissed:
		return Confirmed
	case c.hasMissed() && c.findResult() == nil:
		return Confirmed
	case c.outcome(0) == registry.SpotCheckSame:
		return Fits
	case c.outcome(0) == registry.SpotCheckFailed:
		return RunFailed
	case isDue && (onPool[at].Activity != Idle || c.now.Sub(c.First) < startPatience):
		return Recording
	case isDue:
		return Waiting
	}
	return Unmeasured
}

// isCorrected reports whether all hosts have another version that is measured, or the size is known to need more than
// the answer was.
func (c reportCase) isCorrected(onPool []Status) bool {
	isPending := func(s Status) bool { return s.Workload.Equal(c.Cell.Workload) || s.Changed != "" || s.InWork() > 0 }
	if len(onPool) > 0 && !slices.ContainsFunc(onPool, isPending) {
		return true
	}
	result := c.findResult()
	return result != nil && result.LeastNeed() > c.Answer
}

// findResult returns the finished cell or check run of the reported size, or nil.
func (c reportCase) findResult() *registry.Record {
	record := c.view.Records.Get(registry.Key{Origin: c.Origin, Cell: c.Cell.ID()})
	if record == nil || record.Settled == nil {
		return nil
	}
	return record
}

// findTarget returns the cell that a deployment should record now, or nil.
func (c reportCase) findTarget(d jobchange.Deployment) *registry.Record {
	if !c.needsRun() || c.last().IsRunning() {
		return nil
	}
	last := c.last()
	isCutShort := c.outcome(0) == registry.SpotCheckMissed || c.outcome(0) == registry.SpotCheckInterrupted
	if last == nil || isCutShort {
		return c.findNearest(d)
	}
	// Jobs that keep failing for a reason of their own must not use up the day's runs at once.
	pauses := []time.Duration{time.Minute, time.Hour, 6 * time.Hour}
	if c.Last.After(last.Ended) && c.now.Sub(last.Ended) >= pauses[min(len(c.checks), len(pauses))-1] {
		return c.findNearest(d)
	}
	return nil
}

// findNearest returns the swept cell of the same program that is most like the reported one, or nil.
func (c reportCase) findNearest(d jobchange.Deployment) *registry.Record {
	alike := lists.Keep(d.Own, func(r *registry.Record) bool {
		isSameProgram := r.Cell.ChunkSize == c.Cell.ChunkSize && maps.Equal(r.Cell.ProgramEnv(), c.Cell.ProgramEnv())
		return isSameProgram && jobchange.HasResult(r) && r.InForce().FilledCard() == nil
	})
	if len(alike) == 0 {
		return nil
	}
	ratio := func(a, b int) float64 { return float64(max(a, b)) / float64(max(1, min(a, b))) }
	distance := func(r *registry.Record) float64 {
		return ratio(r.Cell.SeqLen, c.Cell.SeqLen) * ratio(r.Cell.Batch, c.Cell.Batch)
	}
	if sameSettings := lists.Keep(alike, c.hasSameSettings); len(sameSettings) > 0 {
		alike = sameSettings
	}
	return slices.MinFunc(alike, func(a, b *registry.Record) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), b.Cell.Compare(a.Cell))
	})
}

// hasSameSettings reports whether a cell's boundary can be compared with the answer. No run ever gets settings that
// only a report has named.
func (c reportCase) hasSameSettings(r *registry.Record) bool {
	return r.Cell.QuotaKind == proto.QuotaAllocator && maps.Equal(r.Cell.Env, c.Cell.Env)
}

// atReportedSize returns a swept cell with the reported size.
func (c reportCase) atReportedSize(swept *registry.Record) proto.Cell {
	cell := swept.Cell
	cell.SeqLen = c.Cell.SeqLen
	cell.Batch = c.Cell.Batch
	cell.Step = proto.DefaultStep
	return cell
}

// planCheckRun returns the run that makes evidence of a miss, unless that size has one.
func (c reportCase) planCheckRun(s Status) *registry.AddCheck {
	nearest := c.findNearest(s.Deployment)
	if !c.hasMissed() || nearest == nil || !c.hasSameSettings(nearest) {
		return nil
	}
	add := registry.AddCheck{Cell: c.atReportedSize(nearest), Strategy: proto.StrategyBisect}
	sweep := c.view.Sweeps[nearest.Sweeps[len(nearest.Sweeps)-1]]
	if sweep.Cancelled || c.view.Records.Get(registry.Key{Origin: c.Origin, Cell: add.Cell.ID()}) != nil {
		return nil
	}
	if nearest.Prediction != nil && nearest.Prediction.Boundary.Boundary > 0 {
		add.Strategy = proto.StrategyPredict
	}
	add.Check = proto.Check{Sweep: sweep.ID, Round: 1, Why: "where jobs needed more", Cap: c.Answer}
	for _, id := range sweep.Checks {
		earlier := c.view.Records.Get(registry.Key{Origin: c.Origin, Cell: id})
		if earlier != nil && earlier.Check != nil {
			add.Check.Round = max(add.Check.Round, earlier.Check.Round+1)
		}
	}
	return &add
}

// hasHadItsRuns reports whether reports have started as many spot checks of a job today as its policy allows sweeps.
func hasHadItsRuns(v registry.View, s Status, now time.Time) bool {
	job := s.Workload.WithoutVersion()
	today := v.Jobs.ListSpotChecks(func(check *registry.SpotCheck) bool {
		isOnModel := check.Origin == s.Origin && check.Stack.GPU == s.Stack.GPU
		isForReport := check.Reported != "" && now.Sub(check.Started) < recentFor
		return isOnModel && isForReport && check.Workload.WithoutVersion().Equal(job)
	})
	return len(today) >= s.Policy.MaxPerDay || s.HasReachedLimit(v, now)
}

// checkSuspicions has one reported size recorded. Sizes that have had no run come first, and among them the largest.
func (j *judge) checkSuspicions() {
	var due []reportCase
	for _, s := range j.view.ListSuspicions() {
		if !(reportCase{Suspicion: s}).isRunBy(j.Status) {
			continue
		}
		c := newCase(j.view, s, j.Now)
		if c.findTarget(j.Deployment) != nil && c.findStage([]Status{j.Status}) != Over {
			due = append(due, c)
		}
	}
	if len(due) == 0 || !j.hasAgent() || hasHadItsRuns(j.view, j.Status, j.Now) {
		return
	}
	c := slices.MinFunc(due, func(a, b reportCase) int {
		return cmp.Or(a.countFruitless()-b.countFruitless(), cmp.Compare(b.Boundary, a.Boundary))
	})
	swept := c.findTarget(j.Deployment)
	targets := j.Survey.ListTargets(j.Deployment, []*registry.Record{swept})
	isSwept := swept.Cell.SeqLen == c.Cell.SeqLen && swept.Cell.Batch == c.Cell.Batch
	if !isSwept && c.hasSameSettings(swept) && c.outcome(0) != registry.SpotCheckMissed {
		targets = []jobchange.Target{{Cell: c.atReportedSize(swept), Limit: c.Answer}}
	}
	j.Activity = Starting
	j.start(jobchange.Order{Reason: registry.SpotCheckForReport, Targets: targets, Reported: c.Cell.ID()})
}

// countFruitless counts the size's spot checks, but is below 0 if the last one has to be followed up.
func (c reportCase) countFruitless() int {
	if c.outcome(0) == registry.SpotCheckMissed {
		return -1
	}
	return len(c.checks)
}
