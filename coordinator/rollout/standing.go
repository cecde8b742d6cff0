package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// rolloutDay is the time over which a standing order's sweeps are counted.
const rolloutDay = 24 * time.Hour

// standingOrders are the sweeps whose matrix is to be swept again on stacks to
// come: of each name and origin the newest that has an order, unless that one
// was cancelled. A one-off of the same file has none and changes nothing.
func standingOrders(v registry.View) []*registry.Sweep {
	nameOf := func(s *registry.Sweep) [2]string { return [2]string{string(s.Origin), s.Name} }
	newest := map[[2]string]*registry.Sweep{}
	sweeps := byIndex(v)
	for _, s := range sweeps {
		if s.Rollout != nil && s.Rollout.Policy != nil {
			newest[nameOf(s)] = s
		}
	}
	return slices.DeleteFunc(sweeps, func(s *registry.Sweep) bool { return newest[nameOf(s)] != s || !s.Standing() })
}

// newStack is a stack as its first agent announced it.
type newStack struct {
	stack proto.Stack
	agent proto.AgentID
	// peers are the agents of its GPU and driver: one for each set of commands and
	// kinds of quota, by that set as text.
	peers map[string]proto.AgentInfo
	// agents are those with this very stack, and jobs has the versions of an order's jobs on one of them.
	agents []proto.AgentInfo
	jobs   installedJobs
}

// commands changes when the commands of the stack's agents do.
func (n newStack) commands() []string { return slices.Sorted(maps.Keys(n.peers)) }

// newStacks are the stacks of an origin's agents, each once, in a fixed order.
// An agent in quarantine could run nothing, so its stack can wait.
func newStacks(origin proto.Origin, agents []proto.AgentInfo) []newStack {
	var out []newStack
	peers := map[[2]string]map[string]proto.AgentInfo{}
	for _, a := range agents {
		if a.Origin == origin && a.State != proto.AgentQuarantined && a.Stack.GPU != "" && a.Stack.Driver != "" {
			pool := [2]string{a.Stack.GPU, a.Stack.Driver}
			if peers[pool] == nil {
				peers[pool] = map[string]proto.AgentInfo{}
			}
			if a.State != proto.AgentDraining {
				peers[pool][fmt.Sprintf("%q %q %v", a.Commands, a.QuotaKinds, a.WatchesJobs)] = a
			}
			out = append(out, newStack{stack: a.Stack, agent: a.ID, peers: peers[pool], agents: []proto.AgentInfo{a}})
		}
	}
	slices.SortFunc(out, func(a, b newStack) int { return cmp.Or(compareStacks(a.stack, b.stack), cmp.Compare(a.agent, b.agent)) })
	return mergeStacks(out)
}

// mergeStacks joins the neighbours of a sorted list that have the same stack.
func mergeStacks(sorted []newStack) (merged []newStack) {
	for _, n := range sorted {
		if last := len(merged) - 1; last >= 0 && compareStacks(merged[last].stack, n.stack) == 0 {
			merged[last].agents = append(merged[last].agents, n.agents...)
		} else {
			merged = append(merged, n)
		}
	}
	return merged
}

// compareStacks orders stacks by all that memory depends on.
func compareStacks(a, b proto.Stack) int {
	return cmp.Or(strings.Compare(a.GPU, b.GPU), strings.Compare(a.Driver, b.Driver), strings.Compare(a.CUDA, b.CUDA), strings.Compare(a.Torch, b.Torch))
}

// expansions are the matrices of standing orders, expanded for a stack. A stack that
// waits, for the next day or for its cells, is looked at with every audit.
type expansions struct{ known map[string]*matrix.Expansion }

// mostExpansions is how many are remembered.
const mostExpansions = 64

// of is an order's matrix with the cells of one stack alone; they are none where
// the order is about another GPU. Nobody may change it.
func (x *expansions) of(order *registry.Sweep, n newStack, all []newStack) (*matrix.Expansion, error) {
	options := matrix.Options{Set: order.Set, Automatic: true, Agents: slices.Collect(maps.Values(n.peers))}
	for _, other := range all {
		if other.stack.GPU == n.stack.GPU { // the model may be `installed` too
			options.Installed = append(options.Installed, other.stack)
		}
	}
	key := fmt.Sprintf("%q %q %q %q %q %q", order.Source, order.Set, n.stack.GPU, n.stack.Driver, options.Installed, n.commands())
	if known := x.known[key]; known != nil {
		return known, nil
	}
	e := &matrix.Expansion{}
	spec, err := matrix.Parse([]byte(order.Source), options)
	if err != nil || spec.GPU == matrix.Installed || cards.SameGPU(spec.GPU, n.stack.GPU) {
		if e, err = matrix.Expand([]byte(order.Source), options); err != nil {
			return nil, err
		}
	}
	e.Cells = slices.DeleteFunc(e.Cells, func(c proto.Cell) bool { return c.GPU != n.stack.GPU || c.Driver != n.stack.Driver })
	e.Rollout = nil // the sweep of one stack is no order itself
	if x.known == nil || len(x.known) >= mostExpansions {
		x.known = make(map[string]*matrix.Expansion)
	}
	x.known[key] = e
	return e, nil
}

// due is the sweep that a standing order asks for on a new stack; nil when the
// order has nothing for that stack, or everything was asked for already. Cells that were
// cancelled are asked for again, unless their sweep had the order's name. Which other agents
// are there changes neither its cells nor its id. waits is whether that may
// change without a new stack: cells are still in work.
func (x *expansions) due(v registry.View, order *registry.Sweep, n newStack, all []newStack) (add *registry.AddSweep, waits bool, err error) {
	e, err := x.of(order, n, all)
	if problems, ok := errors.AsType[matrix.Problems](err); ok && len(problems) > 0 { // whoever reads this has no file to look lines up in
		err = errors.New(problems[0].Message)
	}
	if err != nil {
		return nil, false, fmt.Errorf("its matrix cannot run there: %w", err)
	}
	cells := n.jobs.fill(v, order.Origin, e.Cells)
	if len(cells) == 0 {
		return nil, false, nil
	}
	cells = TieNewVersion(v, order.Origin, cells, agentsOf(all))
	if inWork(v, order.Origin, cells) {
		return nil, true, nil
	}
	cells, newTorch := tieToTorch(v, order.Origin, cells, n.stack)
	switch missing, cancelled := findMissing(v, order, cells); {
	case !missing && cancelled == "":
		return nil, false, nil
	case !missing:
		return nil, false, fmt.Errorf("the sweep %s %w; to run it after all, submit the matrix again", cancelled, errCancelled)
	}
	trigger := &proto.RolloutTrigger{Kind: proto.TriggerNewStack, Of: order.ID, Stack: &n.stack, Agent: n.agent, NewTorch: newTorch}
	add = &registry.AddSweep{Name: order.Name, Origin: order.Origin, Search: e.Search, Source: order.Source,
		Set: append(slices.Clone(order.Set), "target.gpu="+n.stack.GPU, "axes.driver="+n.stack.Driver), Cells: cells, Rollout: &proto.Rollout{Trigger: trigger}}
	add.ID = newSweepID(v, *add)
	add.RecordAll = jobchange.ReplacesResults(v, order.Origin, cells)
	add.Rollout.Job = FindJobChange(v, order.Origin, cells, n.agents)
	if add.Rollout.Job != nil {
		trigger.Kind = proto.TriggerNewJob
	}
	return add, false, nil
}

// errCancelled is returned for a stack whose sweep an operator has stopped.
var errCancelled = errors.New("was cancelled")

// findMissing reports whether a cell has no result and nobody is working on it. Cells that were cancelled in a
// sweep of the order's name do not count, and cancelled names such a sweep.
func findMissing(v registry.View, order *registry.Sweep, cells []proto.Cell) (missing bool, cancelled proto.MatrixID) {
	for _, c := range cells {
		record := v.Records.Get(registry.Key{Origin: order.Origin, Cell: c.ID()})
		if isUnasked(record) || record.IsAbandoned() {
			return true, ""
		}
		if settled := record.InForce().Settled; settled == nil || settled.State != proto.CellCancelled {
			continue
		}
		own := slices.IndexFunc(record.Sweeps, func(id proto.MatrixID) bool { return v.Sweeps[id] != nil && v.Sweeps[id].Name == order.Name })
		if own < 0 {
			return true, ""
		}
		cancelled = record.Sweeps[own]
	}
	return false, cancelled
}

// inWork reports whether all cells have a record, and some of them have not settled.
func inWork(v registry.View, origin proto.Origin, cells []proto.Cell) bool {
	records := lists.Map(cells, func(c proto.Cell) *registry.Record { return v.Records.Get(registry.Key{Origin: origin, Cell: c.ID()}) })
	isUnsettled := func(r *registry.Record) bool { return r.Settled == nil }
	return !slices.ContainsFunc(records, isUnasked) && slices.ContainsFunc(records, isUnsettled)
}

// isUnasked reports whether no sweep has a cell, other than a spot check's. The record may be nil.
func isUnasked(r *registry.Record) bool { return r == nil || r.Recheck != nil }

// cause is what a policy has started sweeps for: the growth of its job at a raft index, or else one sweep's stack.
type cause struct {
	growth uint64
	sweep  proto.MatrixID
}

// listStartedToday returns what an order has started sweeps for on a GPU model within a day. Each model has GPUs of
// its own, so a driver that reaches many models at once holds none of them back.
func listStartedToday(v registry.View, order *registry.Sweep, gpu string, now time.Time) map[cause]bool {
	started := map[cause]bool{}
	for _, s := range v.Sweeps {
		t := Trigger(s)
		isAutomatic := t != nil && t.Kind != proto.TriggerRepeat && t.Stack != nil
		isRecent := s.Origin == order.Origin && now.Sub(s.Submitted) < rolloutDay
		if !isAutomatic || !isRecent || t.Stack.GPU != gpu {
			continue
		}
		switch of := v.Sweeps[t.Of]; {
		case t.Growth == 0 && s.Name == order.Name:
			started[cause{sweep: s.ID}] = true
		case t.Growth != 0 && cmp.Or(of, s).Name == order.Name:
			started[cause{growth: t.Growth}] = true
		}
	}
	return started
}
