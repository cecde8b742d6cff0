package registry

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// runTally counts in integers, so that taking a record out undoes adding it.
type runTally struct {
	made        proto.RunCount
	leftPercent int // hundredths of a run
	busy        time.Duration
	byAgent     map[proto.AgentID]int
}

func (t *runTally) count(s *Sweep, r *Record, by int) {
	if t.byAgent == nil {
		t.byAgent = map[proto.AgentID]int{}
	}
	for i := range r.Runs {
		if run := &r.Runs[i]; s.hasAskedFor(r, run) {
			t.made.Cells += by
			t.made.Repeats += by * run.Repeats
			t.busy += time.Duration(by) * time.Duration(run.Seconds*float64(time.Second))
			if t.byAgent[run.Agent] += by; t.byAgent[run.Agent] == 0 {
				delete(t.byAgent, run.Agent)
			}
		}
	}
	if r.Settled == nil {
		t.leftPercent += by * percentOfRunsLeft(r)
	} else {
		t.leftPercent += by * 100 * s.Missing(r)
	}
}

// hasAskedFor reports whether a run of one of its cells was made for the sweep, and not as an anchor.
func (s *Sweep) hasAskedFor(r *Record, run *Run) bool {
	return run.Index > s.Index && (!r.hasSettledBefore(run.Index) || repeats(s.Rollout) > 0)
}

// runsPerFailBand tests both edges of a band, each from both sides.
const runsPerFailBand = 4

// countExpectedBands returns how many fail bands a cell is predicted to have. Until then, it expects one.
func countExpectedBands(r *Record) int {
	if r.Prediction == nil {
		return 1
	}
	return len(r.Prediction.Boundary.FailBands)
}

// percentOfRunsLeft estimates what an unsettled cell still needs, in hundredths of a run.
func percentOfRunsLeft(r *Record) int {
	left := 200 // one run at the boundary, one below it
	switch {
	case r.Search.Strategy == proto.StrategyBisect:
		left = 1000
	case r.Search.Certify == proto.CertifyNone:
		left = 0
	case r.Search.Certify == proto.CertifyAll:
		left += 100 * runsPerFailBand * countExpectedBands(r)
	case r.Search.Certify == proto.CertifySample && r.Prediction == nil:
		left = 2 * r.Search.SamplePercent
	}
	for i := r.RunsBefore; i < len(r.Runs); i++ {
		if r.Runs[i].Kind == proto.TaskProbe {
			left -= 100
		}
	}
	for i := range r.Open {
		if r.Open[i].Task.Kind == proto.TaskRecord {
			left += 100
		}
	}
	return max(left, 100*len(r.Open))
}

// CountRuns returns the runs that a sweep has taken for its cells, its anchors and its own check runs.
func (t *Tally) CountRuns(v View, sweep *Sweep) proto.RunCount {
	t.mu.Lock()
	defer t.mu.Unlock()
	made, _ := t.countRunsLocked(v, sweep)
	return made
}

func (t *Tally) countRunsLocked(v View, sweep *Sweep) (made proto.RunCount, openAnchors int) {
	made = t.ofLocked(v, sweep).runs.made
	anchors, openAnchors := t.anchors.list(v, sweep)
	for _, run := range anchors {
		made.Anchors++
		made.Repeats += run.Repeats
	}
	for _, id := range sweep.Checks {
		if r := v.RecordOf(sweep, id); r != nil { // it may be retracted
			v.AddCheckRuns(&made, r)
		}
	}
	return made, openAnchors
}

// AddCheckRuns counts the runs of a record that began as a check run, until a matrix made it one of its cells. An
// unfinished check run is still among those that are left.
func (v View) AddCheckRuns(made *proto.RunCount, r *Record) {
	if r.Settled == nil && r.IsCheck() {
		return
	}
	for i := range r.Runs {
		run := &r.Runs[i]
		wasEarlier := func(id proto.MatrixID) bool { return v.Sweeps[id] != nil && v.Sweeps[id].Index < run.Index }
		if !slices.ContainsFunc(r.Sweeps, wasEarlier) {
			made.OtherSizes++
			made.Repeats += run.Repeats
		}
	}
}

// Runs counts the runs of a sweep and estimates how long the rest takes at the pace so far.
func (t *Tally) Runs(v View, sweep *Sweep, now time.Time) proto.RunProgress {
	return t.RunsWith(v, sweep, now, proto.RunProgress{})
}

// RunsWith is Runs with some other runs of the sweep added, which are taken to go at the same pace.
func (t *Tally) RunsWith(v View, sweep *Sweep, now time.Time, others proto.RunProgress) proto.RunProgress {
	t.mu.Lock()
	defer t.mu.Unlock()
	runs := t.ofLocked(v, sweep).runs
	made, openAnchors := t.countRunsLocked(v, sweep)
	p := proto.RunProgress{
		Done: made.Total() + others.Done,
		Left: (runs.leftPercent+99)/100 + openAnchors + others.Left,
	}
	if runs.made.Cells < 3 {
		return p
	}
	// Time in which the sweep waited, for agents or through an outage, is no pace.
	elapsed := min(now.Sub(sweep.Submitted), 2*runs.busy/time.Duration(len(runs.byAgent)))
	p.SecondsLeft = max(0, elapsed.Seconds()) * float64(p.Left) / float64(runs.made.Total())
	return p
}
