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

func (s *server) registerLifecycle(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "drain", Method: http.MethodPost, Path: "/v1/agents/{id}/drain", Summary: "Drain an agent: it finishes its run and exits"},
		func(ctx context.Context, in *struct {
			ID   string `path:"id"`
			Body Drain
		}) (*body[Drained], error) {
			within := min(time.Duration(in.Body.WithinSeconds)*time.Second, longestDrain)
			agent, err := s.Sweeps.Drain(ctx, proto.AgentID(in.ID), within)
			agent.QuotaKinds = append([]proto.QuotaKind{}, agent.QuotaKinds...) // never null
			return respondAt(s, partQueue, Drained{agent}, err)
		})
	huma.Register(h, huma.Operation{OperationID: "collect", Method: http.MethodPost, Path: collectPath, Summary: "Delete or list unused objects in the trace store"},
		func(ctx context.Context, in *body[Collect]) (*body[coordinator.Collection], error) {
			keep := time.Duration(in.Body.KeepSeconds) * time.Second
			collection, err := s.Sweeps.Collect(ctx, coordinator.CollectRequest{Keep: keep,
				DryRun: in.Body.DryRun, Force: in.Body.Force, ForgetFleet: in.Body.ForgetFleet})
			return respondAt(s, partTraces, collection, err)
		})
}

// Drain tells an agent to take no more work; see coordinator.Coordinator.Drain.
func (c *Client) Drain(ctx context.Context, id proto.AgentID, d Drain) (Drained, error) {
	return ask[Drained](ctx, c, http.MethodPost, "/v1/agents/"+url.PathEscape(string(id))+"/drain", d)
}

// Collect removes stored objects that nothing refers to, or lists them.
func (c *Client) Collect(ctx context.Context, r Collect) (coordinator.Collection, error) {
	return ask[coordinator.Collection](ctx, c, http.MethodPost, collectPath, r)
}
