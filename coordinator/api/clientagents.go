package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/proto"
)

// AgentList is the answer of the list of agents.
type AgentList struct {
	Agents []proto.AgentInfo `json:"agents"`
	// Warning is set only in a list of all GPUs.
	Warning string `json:"warning,omitempty" doc:"set if NATS does not answer; the agents that were online until then have the state unknown"`
}

// AgentIDs names some agents, in a request or in its answer.
type AgentIDs struct {
	Agents []proto.AgentID `json:"agents" maxItems:"10000" doc:"the agents' ids"`
}

// ForgetRequest names the GPUs to forget.
type ForgetRequest struct {
	AgentIDs
	DryRun bool `json:"dry_run,omitempty" doc:"only say how the amounts would change"`
}

// Forgotten is the answer to a ForgetRequest.
type Forgotten struct {
	ForgetRequest
	Preview *apitypes.Preview `json:"preview,omitempty" doc:"how the amounts would change; only in a dry run"`
}

// AllAgents lists the online agents and the GPUs whose agent is offline.
func (c *Client) AllAgents(ctx context.Context) (AgentList, error) {
	return ask[AgentList](ctx, c, http.MethodGet, "/v1/agents?all=true", nil)
}

// CheckGPUs starts a check on the GPUs of some online agents. The list of agents shows how it goes.
func (c *Client) CheckGPUs(ctx context.Context, ids []proto.AgentID) (AgentIDs, error) {
	return ask[AgentIDs](ctx, c, http.MethodPost, "/v1/checks", AgentIDs{ids})
}

// Forget removes offline GPUs from the inventory, and returns those that it had.
func (c *Client) Forget(ctx context.Context, ids []proto.AgentID) (AgentIDs, error) {
	return ask[AgentIDs](ctx, c, http.MethodPost, "/v1/agents/forget", AgentIDs{ids})
}

// PreviewForget says how forgetting some GPUs would change the amounts.
func (c *Client) PreviewForget(ctx context.Context, ids []proto.AgentID) (Forgotten, error) {
	return ask[Forgotten](ctx, c, http.MethodPost, "/v1/agents/forget", ForgetRequest{AgentIDs{ids}, true})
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

// Drain tells an agent to take no more work; see coordinator.Coordinator.Drain.
func (c *Client) Drain(ctx context.Context, id proto.AgentID, d Drain) (Drained, error) {
	return ask[Drained](ctx, c, http.MethodPost, "/v1/agents/"+url.PathEscape(string(id))+"/drain", d)
}
