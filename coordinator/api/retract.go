package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/ownership"
)

// Retracter takes results back and replaces lost traces; only the leader can. Sweeps that have these methods are asked.
type Retracter interface {
	Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error)
	Heal(ctx context.Context, dryRun bool) (coordinator.Healing, error)
}

// Heal is the body of a request to record missing traces again.
type Heal struct {
	DryRun bool `json:"dry_run,omitempty" doc:"only list what is missing"`
	// NewStore is for a folder, which looks the same while it is not mounted.
	NewStore bool `json:"new_store,omitempty" doc:"make the trace store's folder anew if it is missing or empty; needs an admin"`
}

// storeMaker is a Retracter that can make a lost folder anew.
type storeMaker interface {
	HealInNewStore(ctx context.Context, dryRun bool) (coordinator.Healing, error)
}

func (s *server) registerRetract(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "retract", Method: http.MethodPost, Path: "/v1/retract", Summary: "Retract results or imports, or remove a sweep", MaxBodyBytes: maxBody},
		ifSupported(s, "", func(ctx context.Context, r Retracter, in *struct{ Body coordinator.RetractRequest }) (coordinator.Retraction, error) {
			return r.Retract(ctx, in.Body)
		}))
	huma.Register(h, huma.Operation{OperationID: "heal", Method: http.MethodPost, Path: "/v1/traces/heal", Summary: "List the missing traces, and record them again"},
		ifSupported(s, partTraces, func(ctx context.Context, r Retracter, in *struct{ Body Heal }) (coordinator.Healing, error) {
			if in.Body.NewStore && !ownership.CallerOf(ctx).MayChangeAll() {
				return coordinator.Healing{}, forbidden("a new trace store needs a token with the role admin")
			}
			if maker, ok := r.(storeMaker); ok && in.Body.NewStore {
				return maker.HealInNewStore(ctx, in.Body.DryRun)
			}
			return r.Heal(ctx, in.Body.DryRun)
		}))
}

// Retract takes results or imports back, or removes a sweep.
func (c *Client) Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error) {
	return askNewRoute[coordinator.Retraction](ctx, c, http.MethodPost, "/v1/retract", r)
}

// Heal lists the traces that the store has lost, and records them again.
func (c *Client) Heal(ctx context.Context, r Heal) (coordinator.Healing, error) {
	return askNewRoute[coordinator.Healing](ctx, c, http.MethodPost, "/v1/traces/heal", r)
}
