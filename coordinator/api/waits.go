package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/queue"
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

// waits is empty for a sweep that goes on, or does not run. authorization is the
// caller's, for the leader; forAgents says which of its cells none of these agents serves.
func (s *server) waits(ctx context.Context, running bool, authorization string, forAgents func([]proto.AgentInfo) []proto.Wait) []proto.Wait {
	if !running {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // others get the answer too; each question has its own end
	troubles := s.leaderWork(ctx, authorization).Troubles
	out := lists.Map(troubles, coordinator.Trouble.Wait)
	if slices.ContainsFunc(troubles, func(t coordinator.Trouble) bool { return t.Part == coordinator.PartQueue }) {
		return out // agents cannot be announced there either
	}
	if s.Registry.LeaderID() == "" {
		out = append(out, proto.Wait{Reason: proto.WaitNoLeader, Message: "the cluster has no leader, so sweeps are paused",
			Advice: "fleetctl cluster status shows which coordinators are unreachable"})
	}
	agents, err := s.recentAgents(ctx)
	if errors.Is(err, queue.ErrNoLeader) {
		return append(out, coordinator.Trouble{Part: coordinator.PartQueue, Message: err.Error()}.Wait())
	}
	if err != nil {
		return append(out, coordinator.Trouble{Part: coordinator.PartQueue, Silent: true}.Wait())
	}
	return append(out, forAgents(agents)...)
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
