package toyfleet

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// catchUpTracker follows which matrices are behind, as the API of one leader does.
type catchUpTracker struct {
	standing.Tracker
	index recommend.Index
}

func (r *Rig) PlanBehind() *standing.Plan {
	return r.catchUp.Plan(standing.Fleet{View: r.Replica.View(), Agents: r.known(), Index: &r.catchUp.index})
}

// ListBehind returns the matrices of the finding, which are out of date or miss a GPU.
func (r *Rig) ListBehind() []health.Sweep { return r.listFound("") }

// ListRefused returns those of the finding for refused sizes.
func (r *Rig) ListRefused() []health.Sweep { return r.listFound("refused") }

func (r *Rig) listFound(subject string) []health.Sweep {
	for _, f := range r.PlanBehind().Findings() {
		if f.Subject == subject {
			return *f.Sweeps
		}
	}
	return nil
}

// Outdated returns the newest sweep of each of them.
func (r *Rig) Outdated() []proto.MatrixID {
	var ids []proto.MatrixID
	return append(ids, lists.Map(r.ListBehind(), func(s health.Sweep) proto.MatrixID { return s.Matrix.ID })...)
}

// StartRemeasure does what fleetctl matrix submit --remeasure does without a file, and returns the sweeps.
func (r *Rig) StartRemeasure(request coordinator.SubmitRequest) (started []coordinator.SubmitReply) {
	r.T.Helper()
	const mostSweeps = 500
	request.Origin = cmp.Or(request.Origin, proto.OriginMeasured)
	request.Remeasure = true
	for range mostSweeps {
		reply, err := r.Leader.Submit(r.T.Context(), request)
		refused, isRefused := errors.AsType[*coordinator.RefusedError](err)
		if isRefused && refused.Cause == proto.ProblemNothingOutdated {
			return started
		}
		r.Must(err)
		started = append(started, reply)
		if reply.Last {
			return started
		}
	}
	r.T.Fatalf("--remeasure does not end, and has come to %s", started[len(started)-1].Matrix.ID)
	return nil
}

func (r *Rig) DescribeBehind() string {
	listed := r.ListBehind()
	finding := health.Finding{Sweeps: &listed}
	return strings.Join(append(finding.Lines(), finding.Details()...), "\n")
}

// WantBehind fails unless the finding lists exactly these names, and says some words of them.
func (r *Rig) WantBehind(words string, names ...string) {
	r.T.Helper()
	got := lists.Map(r.ListBehind(), func(s health.Sweep) string { return s.Matrix.Name })
	if text := r.DescribeBehind(); !slices.Equal(got, names) || !strings.Contains(text, words) {
		r.T.Fatalf("the finding says %q, want %q of %q", text, words, names)
	}
}

// Night runs matrix submit --remeasure, and returns how many runs of cells it has caused.
func (r *Rig) Night() int {
	r.T.Helper()
	before := r.CountCellRuns()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.RestLong()
	return r.CountCellRuns() - before
}

func (r *Rig) CountCellRuns() (runs int) {
	for _, g := range r.GPUs {
		runs += g.CellRuns
	}
	return runs
}

func (r *Rig) WantQuietNight() {
	r.T.Helper()
	if started := r.StartRemeasure(coordinator.SubmitRequest{}); len(started) > 0 {
		r.T.Fatalf("a night without a change starts %s", started[0].Matrix.ID)
	}
}
