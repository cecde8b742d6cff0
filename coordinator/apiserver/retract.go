package apiserver

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
)

func (s *server) registerRetract(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "retract", Method: http.MethodPost, Path: "/v1/retract", Summary: "Retract results or imports, or remove a sweep", MaxBodyBytes: maxBody},
		func(ctx context.Context, in *body[coordinator.RetractRequest]) (*body[coordinator.Retraction], error) {
			retraction, err := s.Sweeps.Retract(ctx, in.Body)
			return respond(s, retraction, err)
		})
	huma.Register(h, huma.Operation{OperationID: "heal", Method: http.MethodPost, Path: "/v1/traces/heal", Summary: "List the missing traces, and record them again"},
		func(ctx context.Context, in *body[api.Heal]) (*body[coordinator.Healing], error) {
			heal := s.Sweeps.Heal
			if in.Body.NewStore {
				if !ownership.CallerOf(ctx).MayChangeAll() {
					return nil, forbidden("a new trace store needs a token with the role admin")
				}
				heal = s.Sweeps.HealInNewStore
			}
			healing, err := heal(ctx, in.Body.DryRun)
			return respondAt(s, partTraces, healing, err)
		})
}
