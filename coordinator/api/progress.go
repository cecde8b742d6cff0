package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SweepProgress is how far a sweep is, without its cells: what to ask for while
// waiting, since it costs the same for a sweep of any size.
type SweepProgress struct {
	registry.Summary
	// Runs is how far it is in runs; absent unless it is running.
	Runs proto.RunProgress `json:"runs,omitzero"`
	// Backlog is as in a report.
	Backlog proto.Backlog `json:"backlog,omitzero" doc:"What the sweep waits for the leader to compute."`
	// Checks counts the check runs, which follow the cells.
	Checks proto.CheckProgress `json:"checks,omitzero"`
	// Waits are what keeps a running sweep from going on.
	Waits []proto.Wait `json:"waits,omitempty"`
	// FollowUp is absent unless the sweep is that of a reported size.
	FollowUp FollowUp `json:"follow_up,omitzero" doc:"What the fleet does after it has measured a reported size."`
	Position
}

// FollowUp is what the fleet does after it has measured a reported size.
type FollowUp = apitypes.FollowUp

func (s *server) registerProgress(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "progress", Method: http.MethodGet, Path: progressPath, Summary: "Progress of a sweep, without per-cell results"},
		func(ctx context.Context, in *struct {
			ID            string `path:"id"`
			Authorization string `header:"Authorization" hidden:"true"`
		}) (*body[SweepProgress], error) {
			view, at := s.look()
			sweep := view.Sweeps[proto.MatrixID(in.ID)]
			if sweep == nil {
				return nil, s.problemOf(coordinator.ErrUnknownSweep)
			}
			out := SweepProgress{Summary: s.tally.Summary(view, sweep), Position: at}
			out.FollowUp = jobstatus.FindFollowUp(view, sweep)
			if out.State == registry.SweepSettled {
				out.Summary = s.markFitting(view, []registry.Summary{out.Summary})[0]
			}
			var left []registry.StackCells
			out.Checks, left = view.CheckProgress(sweep)
			leader := s.leaderWork(ctx, in.Authorization)
			out.Backlog = leader.Backlogs[sweep.ID]
			if out.State == registry.SweepRunning {
				out.Runs = s.estimateRuns(view, sweep, out.Backlog)
				left = s.tally.InWork(view, sweep)
			}
			if len(left) > 0 {
				out.Waits = s.waits(ctx, sweep.ID, in.Authorization, func(agents []proto.AgentInfo) []proto.Wait {
					return coordinator.Unserved(sweep.Origin, left, agents)
				})
			}
			isFinished := out.State != registry.SweepRunning && !out.Fitting
			out.Waits = append(out.Waits, listPanicsOf(leader, sweep, isFinished)...)
			return &body[SweepProgress]{out}, nil
		})
}

// Progress reads how far a sweep is. A coordinator that is older than this route
// answers CodeNotFound, as for an unknown sweep.
func (c *Client) Progress(ctx context.Context, id proto.MatrixID) (SweepProgress, error) {
	return ask[SweepProgress](ctx, c, http.MethodGet, "/v1/sweeps/"+url.PathEscape(string(id))+"/progress", nil)
}
