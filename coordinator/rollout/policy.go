package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The Go client returns these types, and programs know them by these names.
type (
	Policy  = apitypes.Policy
	Blocked = apitypes.Blocked
)

// DescribePolicy returns the policy that a sweep was submitted with. The sweep must have one.
func DescribePolicy(s *registry.Sweep) Policy {
	p := Policy{Sweep: proto.MatrixRef{Name: s.Name, ID: s.ID}, Origin: s.Origin, RolloutPolicy: *s.Rollout.Policy, Submitted: s.Submitted, By: s.By}
	// A file that this build cannot read is listed among the blocked sweeps, with the reason.
	if spec, err := matrix.Parse([]byte(s.Source), matrix.Options{Set: s.Set}); err == nil {
		p.Workload = spec.Workload.Name
		if spec.GPU != matrix.Installed {
			p.GPU = spec.GPU
		}
	}
	return p
}

// DescribeCoverage names the GPU models that a policy with this target covers.
func DescribeCoverage(gpu string) string {
	if gpu == "" {
		return "every GPU model"
	}
	return "only the " + gpu
}

// PolicyNamed returns the sweep whose policy is in force for a matrix name, or nil.
func PolicyNamed(v registry.View, origin proto.Origin, name string) *registry.Sweep {
	for _, s := range standingOrders(v) {
		if s.Origin == origin && s.Name == name {
			return s
		}
	}
	return nil
}

// Policies lists the rollout policies and their blocked sweeps. It repeats the leader's checks on a view, so every
// coordinator gives the same answer. The zero value is ready, and is safe for concurrent use.
type Policies struct {
	mu         sync.Mutex // guards the rest
	expansions expansions
	// inForce and covered hold for these sweeps.
	sweeps  map[proto.MatrixID]*registry.Sweep
	inForce []Policy
	covered map[model]bool
}

// model is a GPU model of one origin.
type model struct {
	origin proto.Origin
	gpu    string
}

// InForce lists the policies that are in force, the oldest first.
func (p *Policies) InForce(v registry.View) []Policy {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.updateLocked(v)
	return slices.Clone(p.inForce)
}

// Covers reports whether a policy in force covers a GPU model. It takes one look-up while the sweeps stay the same.
func (p *Policies) Covers(v registry.View, origin proto.Origin, gpu string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.updateLocked(v)
	covered, known := p.covered[model{origin, gpu}]
	if !known {
		covered = slices.ContainsFunc(p.inForce, func(policy Policy) bool { return policy.Covers(origin, gpu) })
		p.covered[model{origin, gpu}] = covered
	}
	return covered
}

func (p *Policies) updateLocked(v registry.View) {
	if p.covered != nil && registry.Same(p.sweeps, v.Sweeps) {
		return
	}
	p.sweeps, p.inForce, p.covered = v.Sweeps, []Policy{}, map[model]bool{}
	for _, s := range standingOrders(v) {
		p.inForce = append(p.inForce, DescribePolicy(s))
	}
}

// AboutToStart is the reason of a Blocked sweep that nothing is known to hold up.
const AboutToStart = "the sweep should start within a minute; if it does not, the leader's log says why"

// DescribeBlocked returns a sentence for each policy, GPU model and reason, however many stacks it holds for.
func DescribeBlocked(all []Blocked) (sentences []string) {
	anyDriver := func(b Blocked) Blocked {
		return Blocked{Policy: b.Policy, Stack: proto.Stack{GPU: b.Stack.GPU}, Reason: b.Reason}
	}
	for _, group := range lists.Group(all, anyDriver) {
		var drivers, torches []string
		for _, b := range group {
			drivers, torches = lists.AddNew(drivers, b.Stack.Driver), lists.AddNew(torches, b.Stack.Torch)
		}
		merged := group[0]
		merged.Stack.Driver, merged.Stack.Torch = strings.Join(drivers, " and "), strings.Join(torches, " and ")
		sentences = append(sentences, merged.String())
	}
	return sentences
}

// isHeldBack reports whether a policy's daily limit keeps it from sweeping a stack now.
func isHeldBack(v registry.View, order *registry.Sweep, n newStack, now time.Time) bool {
	isAtLimit := len(listStartedToday(v, order, n.stack.GPU, now)) >= order.Rollout.Policy.MaxPerDay
	followsMiss := func(w proto.Workload) bool { return jobchange.FollowsMiss(v, w) }
	return isAtLimit && !slices.ContainsFunc(n.jobs.versions, followsMiss)
}

// Blocked lists the sweeps that are due on the stacks of these agents.
func (p *Policies) Blocked(v registry.View, agents []proto.AgentInfo, now time.Time) []Blocked {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := []Blocked{}
	for _, order := range standingOrders(v) {
		stacks := newStacks(order.Origin, agents)
		for _, n := range variantsOf(v, order, stacks) {
			add, _, err := p.expansions.due(v, order, n, stacks)
			if err == nil && add == nil {
				continue
			}
			if err == nil {
				_, err = registry.Gate(registry.Command{AddSweep: add}, v.Members)
			}
			reason := ""
			if most := order.Rollout.Policy.MaxPerDay; err != nil {
				reason = strings.Join(strings.Fields(err.Error()), " ")
			} else if isHeldBack(v, order, n, now) {
				reason = fmt.Sprintf("it has reached its max_per_day of %d for this model; wait, or submit the matrix yourself", most)
			}
			out = append(out, Blocked{
				Policy: order.ID, Stack: n.stack, Reason: cmp.Or(reason, AboutToStart), IsAboutToStart: reason == "",
			})
		}
	}
	return out
}
