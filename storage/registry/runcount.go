package registry

import (
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// runTally counts in integers, so that taking a record out undoes adding it.
type runTally struct {
	done        int
	leftPercent int // hundredths of a run
	busy        time.Duration
	byAgent     map[proto.AgentID]int
}

func (t *runTally) count(s *Sweep, r *Record, by int) {
	if t.byAgent == nil {
		t.byAgent = map[proto.AgentID]int{}
	}
	for i := range r.Runs {
		if run := &r.Runs[i]; run.Index > s.Index {
			t.done += by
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

// Runs counts the runs of a sweep's cells and estimates how long the rest takes at the pace so far.
func (t *Tally) Runs(v View, sweep *Sweep, now time.Time) proto.RunProgress {
	return t.RunsWith(v, sweep, now, proto.RunProgress{})
}

// RunsWith is Runs with some other runs of the sweep added, which are taken to go at the same pace.
func (t *Tally) RunsWith(v View, sweep *Sweep, now time.Time, others proto.RunProgress) proto.RunProgress {
	t.mu.Lock()
	defer t.mu.Unlock()
	runs := t.ofLocked(v, sweep).runs
	p := proto.RunProgress{Done: runs.done + others.Done, Left: (runs.leftPercent+99)/100 + others.Left}
	if runs.done < 3 {
		return p
	}
	// Time in which the sweep waited, for agents or through an outage, is no pace.
	elapsed := min(now.Sub(sweep.Submitted), 2*runs.busy/time.Duration(len(runs.byAgent)))
	p.SecondsLeft = max(0, elapsed.Seconds()) * float64(p.Left) / float64(runs.done)
	return p
}
