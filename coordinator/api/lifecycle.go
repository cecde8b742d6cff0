package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

const collectPath = "/v1/traces/collect"

// longestDrain bounds how long an agent may be given to finish its run.
const longestDrain = 24 * time.Hour

// Keeper takes agents away and keeps the trace store clean. Sweeps that have
// these methods too can be asked for it; others refuse.
type Keeper interface {
	Drain(ctx context.Context, id proto.AgentID, within time.Duration) (proto.AgentInfo, error)
	Collect(ctx context.Context, r coordinator.CollectRequest) (coordinator.Collection, error)
}

// Drain is the body of a drain.
type Drain struct {
	// WithinSeconds is for how long the agent's run may go on.
	WithinSeconds int `json:"within_seconds" minimum:"1" maximum:"86400" doc:"how long to wait for the agent's current run before stopping it"`
}

// Drained is the answer: the agent as it announced itself when it was told.
type Drained struct {
	Agent proto.AgentInfo `json:"agent"`
}

// Collect is the body of a collection.
type Collect struct {
	// KeepSeconds is how old an object must be that the registry does not refer to.
	KeepSeconds int  `json:"keep_seconds" minimum:"86400" doc:"minimum age of the unused objects to delete; at least one day"`
	DryRun      bool `json:"dry_run,omitempty" doc:"only list what would be deleted"`
	Force       bool `json:"force,omitempty" doc:"proceed even if most objects would be deleted"`

	ForgetFleet string `json:"forget_fleet,omitempty" doc:"ids of other fleets that no longer use the store, with commas between them"`
}

func unsupported() *Problem {
	return problem(http.StatusConflict, CodeRefused, "this coordinator does not support this operation")
}

func (s *server) registerLifecycle(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "drain", Method: http.MethodPost, Path: "/v1/agents/{id}/drain", Summary: "Drain an agent: it finishes its run and exits"},
		ifSupported(s, partQueue, func(ctx context.Context, keeper Keeper, in *struct {
			ID   string `path:"id"`
			Body Drain
		}) (Drained, error) {
			agent, err := keeper.Drain(ctx, proto.AgentID(in.ID), min(time.Duration(in.Body.WithinSeconds)*time.Second, longestDrain))
			agent.QuotaKinds = append([]proto.QuotaKind{}, agent.QuotaKinds...) // never null
			return Drained{agent}, err
		}))
	huma.Register(h, huma.Operation{OperationID: "collect", Method: http.MethodPost, Path: collectPath, Summary: "Delete or list unused objects in the trace store"},
		ifSupported(s, partTraces, func(ctx context.Context, keeper Keeper, in *struct{ Body Collect }) (coordinator.Collection, error) {
			keep := time.Duration(in.Body.KeepSeconds) * time.Second
			return keeper.Collect(ctx, coordinator.CollectRequest{Keep: keep,
				DryRun: in.Body.DryRun, Force: in.Body.Force, ForgetFleet: in.Body.ForgetFleet})
		}))
}

// Drain tells an agent to take no more work; see coordinator.Coordinator.Drain.
func (c *Client) Drain(ctx context.Context, id proto.AgentID, d Drain) (Drained, error) {
	return ask[Drained](ctx, c, http.MethodPost, "/v1/agents/"+url.PathEscape(string(id))+"/drain", d)
}

// Collect removes stored objects that nothing refers to, or lists them.
func (c *Client) Collect(ctx context.Context, r Collect) (coordinator.Collection, error) {
	return ask[coordinator.Collection](ctx, c, http.MethodPost, collectPath, r)
}
