package apiserver

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

func (s *server) registerAgents(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "agents", Method: http.MethodGet, Path: "/v1/agents", Summary: "List the agents, with the verdicts of their GPUs"},
		func(ctx context.Context, in *struct {
			All           bool   `query:"all" doc:"also list the GPUs whose agent is offline"`
			Authorization string `header:"Authorization" hidden:"true"`
			AskedByPeer   string `header:"Oomfleet-Forwarded-By" hidden:"true"`
		}) (*body[api.AgentList], error) {
			online, err := s.listOnline(ctx, in.All)
			if err != nil && in.AskedByPeer == "" {
				if theirs, ok := s.agentsOfOthers(ctx, in.Authorization); ok {
					return &body[api.AgentList]{api.AgentList{Agents: s.describeAgents(theirs, in.All)}}, nil
				}
			}
			if err == nil {
				return &body[api.AgentList]{api.AgentList{Agents: s.describeAgents(online, in.All)}}, nil
			}
			view := s.Registry.View()
			if !in.All || len(view.Inventory.GPUs) == 0 {
				return nil, s.problemAt(partQueue, err)
			}
			const warning = "NATS does not answer the coordinators, so it is not known which agents are online"
			return &body[api.AgentList]{api.AgentList{Agents: s.describeAgents(inventory.LastOnline(view), true),
				Warning: warning}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "check-gpus", Method: http.MethodPost, Path: "/v1/checks", Summary: "Start a check on the GPUs of some agents"},
		func(ctx context.Context, in *body[api.AgentIDs]) (*body[api.AgentIDs], error) {
			if len(in.Body.Agents) == 0 {
				return nil, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
					"name at least one agent")
			}
			return respond(s, in.Body, s.Sweeps.CheckGPUs(ctx, in.Body.Agents))
		})
	huma.Register(h, huma.Operation{OperationID: "forget", Method: http.MethodPost, Path: "/v1/agents/forget", Summary: "Remove offline GPUs from the inventory"},
		func(ctx context.Context, in *body[api.ForgetRequest]) (*body[api.Forgotten], error) {
			if in.Body.DryRun {
				preview, err := s.Sweeps.PreviewForget(ctx, in.Body.Agents)
				return respond(s, api.Forgotten{ForgetRequest: in.Body, Preview: &preview}, err)
			}
			forgotten, err := s.Sweeps.Forget(ctx, in.Body.Agents)
			return respond(s,
				api.Forgotten{ForgetRequest: api.ForgetRequest{AgentIDs: api.AgentIDs{Agents: forgotten}}}, err)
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
