package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
)

// Retracter takes results back and replaces lost traces; only the leader can. Sweeps that have these methods are asked.
type Retracter interface {
	Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error)
	Heal(ctx context.Context, dryRun bool) (coordinator.Healing, error)
}

// Heal is the body of a request to record missing traces again.
type Heal struct {
	DryRun bool `json:"dry_run,omitempty" doc:"only list what is missing"`
}

func (s *server) registerRetract(h huma.API) {
	retracter, supported := s.Sweeps.(Retracter)
	huma.Register(h, huma.Operation{OperationID: "retract", Method: http.MethodPost, Path: "/v1/retract", Summary: "Retract results or imports, or remove a sweep", MaxBodyBytes: maxBody},
		func(ctx context.Context, in *struct{ Body coordinator.RetractRequest }) (*body[coordinator.Retraction], error) {
			if !supported {
				return nil, unsupported()
			}
			done, err := retracter.Retract(ctx, in.Body)
			return respond(s, done, err)
		})
	huma.Register(h, huma.Operation{OperationID: "heal", Method: http.MethodPost, Path: "/v1/traces/heal", Summary: "List the missing traces, and record them again"},
		func(ctx context.Context, in *struct{ Body Heal }) (*body[coordinator.Healing], error) {
			if !supported {
				return nil, unsupported()
			}
			done, err := retracter.Heal(ctx, in.Body.DryRun)
			switch {
			case errors.Is(err, coordinator.ErrAgentsUnknown):
				return nil, s.problemAt(partQueue, err)
			case err != nil:
				return nil, s.problemAt(partTraces, err)
			}
			return &body[coordinator.Healing]{done}, nil
		})
}

// Retract takes results or imports back, or removes a sweep.
func (c *Client) Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error) {
	return askNewRoute[coordinator.Retraction](ctx, c, http.MethodPost, "/v1/retract", r)
}

// Heal lists the traces that the store has lost, and records them again.
func (c *Client) Heal(ctx context.Context, r Heal) (coordinator.Healing, error) {
	return askNewRoute[coordinator.Healing](ctx, c, http.MethodPost, "/v1/traces/heal", r)
}
