package apiserver

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (s *server) registerProgress(h huma.API) {
	operation := huma.Operation{
		OperationID: "progress", Method: http.MethodGet, Path: progressPath,
		Summary: "Progress of a sweep, without per-cell results",
	}
	huma.Register(h, operation,
		func(ctx context.Context, in *struct {
			ID            string `path:"id"`
			Authorization string `header:"Authorization" hidden:"true"`
		}) (*body[api.SweepProgress], error) {
			view, at := s.look()
			sweep := view.Sweeps[proto.MatrixID(in.ID)]
			if sweep == nil {
				return nil, s.problemOf(coordinator.ErrUnknownSweep)
			}
			out := api.SweepProgress{Summary: s.tally.Summary(view, sweep), Position: at}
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
					return outage.Unserved(sweep.Origin, left, agents)
				})
			}
			isFinished := out.State != registry.SweepRunning && !out.Fitting
			out.Waits = append(out.Waits, listPanicsOf(leader, sweep, isFinished)...)
			return &body[api.SweepProgress]{out}, nil
		})
}
