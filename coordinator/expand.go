package coordinator

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// expand makes the cells of a submitted matrix, and returns the online agents with them.
func (c *Coordinator) expand(
	ctx context.Context, r SubmitRequest, spec *matrix.Spec,
) (*matrix.Expansion, []proto.AgentInfo, error) {
	agents, err := c.queue.Agents(ctx)
	if err != nil {
		expansion, err := c.expandWithoutQueue(r, spec, fmt.Errorf("%w: %w", ErrAgentsUnknown, err))
		return expansion, nil, err
	}
	options := matrix.Options{Set: r.Set, Agents: ofOrigin(agents, r.Origin)}
	options.Installed = stacksOf(options.Agents)
	expansion, err := matrix.Expand([]byte(r.Source), options)
	if err != nil {
		return nil, nil, addOriginHint(err, r.Origin, agents)
	}
	return expansion, agents, nil
}

// expandWithoutQueue takes the names of the GPUs from the agents that were online last. It fails with unknown if
// the matrix needs to know more about them, so that the file is not blamed for a fault of the queue.
func (c *Coordinator) expandWithoutQueue(r SubmitRequest, spec *matrix.Spec, unknown error) (*matrix.Expansion, error) {
	if spec.NeedsInstalled() {
		return nil, unknown
	}
	last := ofOrigin(inventory.LastOnline(c.registry.View()), r.Origin)
	expansion, err := matrix.Expand([]byte(r.Source), matrix.Options{Set: r.Set, Installed: stacksOf(last)})
	if err == nil {
		return expansion, nil
	}
	if _, err := matrix.Expand([]byte(r.Source), matrix.Options{Set: r.Set, Placeholder: true}); err != nil {
		return nil, err // these problems do not depend on any agent
	}
	return nil, unknown
}

func ofOrigin(agents []proto.AgentInfo, origin proto.Origin) []proto.AgentInfo {
	return lists.Keep(agents, func(a proto.AgentInfo) bool { return a.Origin == origin })
}

func stacksOf(agents []proto.AgentInfo) []proto.Stack {
	return lists.Map(agents, func(a proto.AgentInfo) proto.Stack { return a.Stack })
}
