package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// ErrUnknownAgent is returned for an id that no announced agent has.
var ErrUnknownAgent = errors.New("no such agent is online")

// Drain tells an agent to take no more work and to end; what it runs may go on
// for that long, which is at least a second. The answer is what it announced
// before; ask again until it is gone, since one that did not hear it goes on.
// It fails with ErrUnknownAgent, and as the queue does.
func (c *Coordinator) Drain(ctx context.Context, id proto.AgentID, within time.Duration) (proto.AgentInfo, error) {
	online, err := c.onlineByID(ctx)
	if err != nil {
		return proto.AgentInfo{}, fmt.Errorf("drain agent %s: %w", id, err)
	}
	agent, ok := online[id]
	if !ok {
		return proto.AgentInfo{}, fmt.Errorf("drain %q: %w", id, ErrUnknownAgent)
	}
	say := proto.Control{Drain: []proto.AgentID{id}, DrainSeconds: int(max(within, time.Second).Seconds())}
	if err := c.queue.Tell(ctx, agent.Stack.Pool(agent.Origin), say); err != nil {
		return proto.AgentInfo{}, fmt.Errorf("drain agent %s: %w", id, err)
	}
	c.log.Info("agent was told to drain", "agent", id, "within", within)
	return agent, nil
}
