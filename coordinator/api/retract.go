package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
)

// Heal is the body of a request to record missing traces again.
type Heal struct {
	DryRun bool `json:"dry_run,omitempty" doc:"only list what is missing"`
	// NewStore is for a folder, which looks the same while it is not mounted.
	NewStore bool `json:"new_store,omitempty" doc:"make the trace store's folder anew if it is missing or empty; needs an admin"`
}

func (s *server) registerRetract(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "retract", Method: http.MethodPost, Path: "/v1/retract", Summary: "Retract results or imports, or remove a sweep", MaxBodyBytes: maxBody},
		func(ctx context.Context, in *body[coordinator.RetractRequest]) (*body[coordinator.Retraction], error) {
			retraction, err := s.Sweeps.Retract(ctx, in.Body)
			return respond(s, retraction, err)
		})
	huma.Register(h, huma.Operation{OperationID: "heal", Method: http.MethodPost, Path: "/v1/traces/heal", Summary: "List the missing traces, and record them again"},
		func(ctx context.Context, in *body[Heal]) (*body[coordinator.Healing], error) {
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

// Retract takes results or imports back, or removes a sweep.
func (c *Client) Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error) {
	return ask[coordinator.Retraction](ctx, c, http.MethodPost, "/v1/retract", r)
}

// Heal lists the traces that the store has lost, and records them again.
func (c *Client) Heal(ctx context.Context, r Heal) (coordinator.Healing, error) {
	return ask[coordinator.Healing](ctx, c, http.MethodPost, "/v1/traces/heal", r)
}
