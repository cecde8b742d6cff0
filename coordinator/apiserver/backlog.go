package apiserver

import (
	"context"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// describeWork returns the part of a status that only a leader has.
func (s *server) describeWork() api.Status {
	return api.Status{Troubles: s.Sweeps.Troubles(), Backlogs: s.Sweeps.Backlogs(), Panics: s.Sweeps.Panics()}
}

// leaderWork returns the leader's troubles, backlogs and panics; none if it does not say.
func (s *server) leaderWork(ctx context.Context, authorization string) (status api.Status) {
	if s.leads() {
		return s.describeWork()
	}
	leader, known := s.Registry.View().Members[s.Registry.LeaderID()]
	if known {
		status, _ = s.leaderStatus.get(func() (api.Status, error) {
			// Other requests share the answer, so it does not end with this one.
			return s.peerStatus(context.WithoutCancel(ctx), leader.API, authorization)
		})
	}
	return status
}

// listPanicsOf returns the leader's panics that concern a sweep, as waits.
func listPanicsOf(leader api.Status, sweep *registry.Sweep, isFinished bool) (waits []proto.Wait) {
	for _, p := range leader.Panics {
		if p.Concerns(sweep.ID, sweep.Submitted, isFinished) {
			waits = append(waits, p.Wait())
		}
	}
	return waits
}

// estimateRuns counts the runs of a running sweep, and estimates its time left with the leader's work.
func (s *server) estimateRuns(view registry.View, sweep *registry.Sweep, backlog proto.Backlog) proto.RunProgress {
	runs := plan.CountRuns(&s.tally, view, sweep, time.Now())
	runsUntimed := runs.Left > 0 && runs.SecondsLeft == 0
	replaysUntimed := backlog.Replays+backlog.MemoryModels > 0 && backlog.ReplaySeconds == 0
	if runsUntimed || replaysUntimed {
		runs.SecondsLeft = 0
		return runs
	}
	// Runs and replays go on side by side, and the fits follow both.
	runs.SecondsLeft = max(runs.SecondsLeft, backlog.ReplaySeconds) + backlog.FitSeconds
	return runs
}
