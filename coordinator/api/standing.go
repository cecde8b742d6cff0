package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// Standing says whether a matrix's answers are trusted on today's GPUs, and if not, why and what to do.
type Standing = health.Standing

// Standing reads that of a sweep's matrix. It fails with CodeNotFound if the sweep belongs to none, as a spot check
// does.
func (c *Client) Standing(ctx context.Context, id proto.MatrixID) (Standing, error) {
	return ask[Standing](ctx, c, http.MethodGet, "/v1/sweeps/"+url.PathEscape(string(id))+"/standing", nil)
}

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
	huma.Register(h, operation, func(ctx context.Context, in *input) (*body[Standing], error) {
		view, at := s.look()
		sweep := view.Sweeps[proto.MatrixID(in.ID)]
		if sweep == nil {
			return nil, s.problemOf(coordinator.ErrUnknownSweep)
		}
		standing, hasMatrix := s.planCatchUp(ctx, view).Standing(sweep)
		if !hasMatrix {
			const why = "this sweep only tests or supports other results, and so has no standing of its own"
			return nil, problem(http.StatusNotFound, CodeNotFound, why)
		}
		if answer.Stamp(at).IsOld() {
			standing = standing.WithoutDrivers()
		}
		if standing.Trusted && answer.Stamp(at).IsOld() {
			standing.Trusted = false
			standing.Unknown = "this coordinator has not heard from a leader; see fleetctl cluster status"
		}
		return &body[Standing]{standing}, nil
	})
}
