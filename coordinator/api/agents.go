package api

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/status/health"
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
	Preview *coordinator.Preview `json:"preview,omitempty" doc:"how the amounts would change; only in a dry run"`
}

func (s *server) registerAgents(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "agents", Method: http.MethodGet, Path: "/v1/agents", Summary: "List the agents, with the verdicts of their GPUs"},
		func(ctx context.Context, in *struct {
			All           bool   `query:"all" doc:"also list the GPUs whose agent is offline"`
			Authorization string `header:"Authorization" hidden:"true"`
			AskedByPeer   string `header:"Oomfleet-Forwarded-By" hidden:"true"`
		}) (*body[AgentList], error) {
			online, err := s.listOnline(ctx, in.All)
			if err != nil && in.AskedByPeer == "" {
				if theirs, ok := s.agentsOfOthers(ctx, in.Authorization); ok {
					return &body[AgentList]{AgentList{Agents: s.describeAgents(theirs, in.All)}}, nil
				}
			}
			if err == nil {
				return &body[AgentList]{AgentList{Agents: s.describeAgents(online, in.All)}}, nil
			}
			view := s.Registry.View()
			if !in.All || len(view.Inventory.GPUs) == 0 {
				return nil, s.problemAt(partQueue, err)
			}
			const warning = "NATS does not answer the coordinators, so it is not known which agents are online"
			return &body[AgentList]{AgentList{s.describeAgents(inventory.LastOnline(view), true), warning}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "check-gpus", Method: http.MethodPost, Path: "/v1/checks", Summary: "Start a check on the GPUs of some agents"},
		func(ctx context.Context, in *body[AgentIDs]) (*body[AgentIDs], error) {
			if len(in.Body.Agents) == 0 {
				return nil, problem(http.StatusUnprocessableEntity, CodeBadRequest, "name at least one agent")
			}
			return respond(s, in.Body, s.Sweeps.CheckGPUs(ctx, in.Body.Agents))
		})
	huma.Register(h, huma.Operation{OperationID: "forget", Method: http.MethodPost, Path: "/v1/agents/forget", Summary: "Remove offline GPUs from the inventory"},
		func(ctx context.Context, in *body[ForgetRequest]) (*body[Forgotten], error) {
			if in.Body.DryRun {
				preview, err := s.Sweeps.PreviewForget(ctx, in.Body.Agents)
				return respond(s, Forgotten{in.Body, &preview}, err)
			}
			forgotten, err := s.Sweeps.Forget(ctx, in.Body.Agents)
			return respond(s, Forgotten{ForgetRequest: ForgetRequest{AgentIDs: AgentIDs{forgotten}}}, err)
		})
}

const agentsPath = "/v1/agents"

// listOnline asks the queue for the agents. It does not wait long if the inventory or another coordinator can answer.
func (s *server) listOnline(ctx context.Context, canUseInventory bool) ([]proto.AgentInfo, error) {
	if canUseInventory || len(s.Registry.View().Members) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 2*fleetTimeout)
		defer cancel()
	}
	return s.Agents.Agents(ctx)
}

// describeAgents adds the verdicts to a list of online agents, and with all the GPUs whose agent is offline.
func (s *server) describeAgents(online []proto.AgentInfo, all bool) []proto.AgentInfo {
	now := time.Now()
	agents := inventory.List(s.Registry.View(), online, s.Agents.SignedOff(), now)
	agents = slices.DeleteFunc(agents, func(a proto.AgentInfo) bool { return !all && a.State == proto.AgentOffline })
	for i, agent := range agents {
		agents[i].QuotaKinds = append([]proto.QuotaKind{}, agent.QuotaKinds...) // never null
		if agent.State != proto.AgentOffline && health.HasWrongClock(agent, now) {
			agents[i].SeenUnixMS = now.UnixMilli() // its announcement would have expired if it were that old
		}
	}
	return agents
}

// knownGPUs keeps the list of all GPUs for a moment, because every question about all drivers needs it.
type knownGPUs struct {
	mu    sync.Mutex // guards the rest
	list  []proto.AgentInfo
	index uint64
	until time.Time
}

// knownAgents lists every GPU that the fleet knows, online or not, with its verdict. While NATS
// is down, those that were online until then are not called offline. The caller must not change the list.
func (s *server) knownAgents(ctx context.Context) []proto.AgentInfo {
	online, err := s.recentAgents(ctx)
	view, now := s.Registry.View(), time.Now()
	k := &s.gpus
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.index != view.Inventory.Index || now.After(k.until) {
		if err != nil {
			online = inventory.LastOnline(view)
		}
		k.list = inventory.List(view, online, s.Agents.SignedOff(), now)
		k.index = view.Inventory.Index
		k.until = now.Add(fleetAge)
	}
	return k.list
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
