package rollout

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Blocked is a sweep that a rollout policy should start, but has not.
type Blocked struct {
	Policy proto.MatrixID `json:"policy"`
	Stack  proto.Stack    `json:"stack"`
	Reason string         `json:"reason"`
}

// String says which policy is blocked on which stack, and why.
func (b Blocked) String() string {
	return fmt.Sprintf("The rollout policy %s has not swept the %s (driver %s, torch %s): %s.",
		b.Policy, b.Stack.GPU, b.Stack.Driver, cmp.Or(b.Stack.Torch, "unknown"), b.Reason)
}

// Policies finds the blocked sweeps of rollout policies. It repeats the leader's checks on a view, so every
// coordinator gives the same answer. The zero value is ready, and is safe for concurrent use.
type Policies struct {
	mu         sync.Mutex // guards expansions
	expansions expansions
}

// Blocked lists the sweeps that are due on the stacks of these agents.
func (p *Policies) Blocked(v registry.View, agents []proto.AgentInfo, now time.Time) []Blocked {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := []Blocked{}
	for _, order := range standingOrders(v) {
		stacks := newStacks(order.Origin, agents)
		for _, n := range stacks {
			add, _, err := p.expansions.due(v, order, n, stacks)
			if err == nil && add == nil {
				continue
			}
			if err == nil {
				_, err = registry.Gate(registry.Command{AddSweep: add}, v.Members)
			}
			reason := "the sweep should start within a minute; if it does not, the leader's log says why"
			if most := order.Rollout.Policy.MaxPerDay; err != nil {
				reason = strings.Join(strings.Fields(err.Error()), " ")
			} else if startedToday(v, order, now) >= most {
				reason = fmt.Sprintf("it has reached its max_per_day of %d; wait, or submit the matrix yourself", most)
			}
			out = append(out, Blocked{order.ID, n.stack, reason})
		}
	}
	return out
}
