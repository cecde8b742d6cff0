package apiserver

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
)

// longestDrain bounds how long an agent may be given to finish its run.
const longestDrain = 24 * time.Hour

func (s *server) registerLifecycle(h huma.API) {
	huma.Register(h,
		huma.Operation{
			OperationID: "drain", Method: http.MethodPost, Path: "/v1/agents/{id}/drain",
			Summary: "Drain an agent: it finishes its run and exits",
		},
		func(ctx context.Context, in *struct {
			ID   string `path:"id"`
			Body api.Drain
		}) (*body[api.Drained], error) {
			within := min(time.Duration(in.Body.WithinSeconds)*time.Second, longestDrain)
			agent, err := s.Sweeps.Drain(ctx, proto.AgentID(in.ID), within)
			agent.QuotaKinds = append([]proto.QuotaKind{}, agent.QuotaKinds...) // never null
			return respondAt(s, partQueue, api.Drained{Agent: agent}, err)
		})
	huma.Register(h,
		huma.Operation{
			OperationID: "collect", Method: http.MethodPost, Path: protocol.CollectPath,
			Summary: "Delete or list unused objects in the trace store",
		},
		func(ctx context.Context, in *body[api.Collect]) (*body[coordinator.Collection], error) {
			keep := time.Duration(in.Body.KeepSeconds) * time.Second
			collection, err := s.Sweeps.Collect(ctx, coordinator.CollectRequest{Keep: keep,
				DryRun: in.Body.DryRun, Force: in.Body.Force, ForgetFleet: in.Body.ForgetFleet})
			return respondAt(s, partTraces, collection, err)
		})
}
