package apiserver

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func (s *server) registerStanding(h huma.API) {
	operation := huma.Operation{
		OperationID: "standing",
		Method:      http.MethodGet,
		Path:        sweepPath + "/standing",
		Summary:     "Whether the answers of a sweep's matrix are trusted on today's GPUs",
	}
	type input struct {
		ID string `path:"id"`
	}
	huma.Register(h, operation, func(ctx context.Context, in *input) (*body[api.Standing], error) {
		view, at := s.look()
		sweep := view.Sweeps[proto.MatrixID(in.ID)]
		if sweep == nil {
			return nil, s.problemOf(coordinator.ErrUnknownSweep)
		}
		standing, hasMatrix := s.planCatchUp(ctx, view).Standing(sweep)
		if !hasMatrix {
			const why = "this sweep only tests or supports other results, and so has no standing of its own"
			return nil, api.NewProblem(http.StatusNotFound, api.CodeNotFound, why)
		}
		if answer.Stamp(at).IsOld() {
			standing = standing.WithoutDrivers()
		}
		if standing.Trusted && answer.Stamp(at).IsOld() {
			standing.Trusted = false
			standing.Unknown = "this coordinator has not heard from a leader; see fleetctl cluster status"
		}
		return &body[api.Standing]{standing}, nil
	})
}
