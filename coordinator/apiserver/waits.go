package apiserver

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/sweepstate"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// fleetTimeout bounds each of the two questions behind a report: to the queue,
	// for agents, and to the leader, for what it cannot use. Nothing that is broken
	// may hold a report up for longer.
	fleetTimeout = 2 * time.Second
	// fleetAge is for how long an answer stands: whoever waits asks often.
	fleetAge = time.Second
	// fleetRetry is the same for a question that was not answered.
	fleetRetry = 5 * time.Second
)

// waits says what a running sweep waits for. authorization is the caller's, for the other coordinators; forAgents
// says which of its cells none of these agents serves.
func (s *server) waits(
	ctx context.Context, id proto.MatrixID, authorization string, forAgents func([]proto.AgentInfo) []proto.Wait,
) []proto.Wait {
	ctx = context.WithoutCancel(ctx) // others get the answer too; each question has its own end
	troubles := s.leaderWork(ctx, authorization).Troubles
	out := lists.Map(troubles, coordinator.Trouble.Wait)
	at := slices.IndexFunc(troubles, func(t coordinator.Trouble) bool { return t.Part == coordinator.PartQueue })
	if at >= 0 {
		if troubles[at].Silent && s.anyReachesQueue(ctx, authorization) {
			// NATS may have come back since the leader asked, so the leader's path to it is not known to be at fault.
			leader := s.Registry.LeaderID()
			out[at].Message = "NATS answers now, but the last request of the leader, " + leader + ", failed"
			out[at].Advice = "if this lasts, fleetctl cluster status says why"
		}
		return out // the leader cannot list the agents either
	}
	if s.Registry.LeaderID() == "" && !s.othersHaveLeader(ctx, authorization) {
		out = append(out, proto.Wait{Reason: proto.WaitNoLeader, Message: "the cluster has no leader, so sweeps are paused",
			Advice: "fleetctl cluster status shows which coordinators are unreachable"})
	}
	agents, err := s.recentAgents(ctx)
	if err != nil {
		var ok bool
		if agents, ok = s.agentsOfOthers(ctx, authorization); !ok {
			return append(out, waitForQueue(err))
		}
	}
	view := s.Registry.View()
	waits := forAgents(agents)
	if sweep := view.Sweeps[id]; sweep != nil {
		sweepstate.BlameSilentAgents(waits, view, sweep.Origin, agents)
	}
	return append(out, addUndelivered(waits, view, id, agents)...)
}

// reachableAgents returns the agents that this coordinator or another can list, or none.
func (s *server) reachableAgents(ctx context.Context, authorization string) []proto.AgentInfo {
	agents, err := s.recentAgents(ctx)
	if err != nil {
		agents, _ = s.agentsOfOthers(context.WithoutCancel(ctx), authorization)
	}
	return agents
}

func waitForQueue(err error) proto.Wait {
	if errors.Is(err, queue.ErrNoLeader) {
		t := coordinator.Trouble{Part: coordinator.PartQueue, Message: err.Error(), Code: coordinator.TroubleNoLeader}
		return t.Wait()
	}
	return coordinator.Trouble{Part: coordinator.PartQueue, Silent: true}.Wait()
}

// anyReachesQueue reports whether a follower can list the agents.
func (s *server) anyReachesQueue(ctx context.Context, authorization string) bool {
	if s.leads() {
		_, ok := s.agentsOfOthers(ctx, authorization)
		return ok
	}
	_, err := s.recentAgents(ctx)
	return err == nil
}

// recentAgents lists the agents as they were at most a few seconds ago.
func (s *server) recentAgents(ctx context.Context) ([]proto.AgentInfo, error) {
	return s.agentList.get(func() ([]proto.AgentInfo, error) {
		// Other requests share the answer, so it does not end with this one.
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), fleetTimeout)
		defer cancel()
		return s.Agents.Agents(limited)
	})
}

// recent is an answer that stands for a while. Two that ask at once may both ask.
type recent[T any] struct {
	mu    sync.Mutex // guards the rest
	value T
	err   error
	until time.Time
}

func (r *recent[T]) get(ask func() (T, error)) (T, error) {
	r.mu.Lock()
	value, err, known := r.value, r.err, time.Now().Before(r.until)
	r.mu.Unlock()
	if known {
		return value, err
	}
	value, err = ask()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.value, r.err, r.until = value, err, time.Now().Add(fleetAge)
	if err != nil {
		r.until = time.Now().Add(fleetRetry)
	}
	return value, err
}
