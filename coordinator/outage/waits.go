package outage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// WaitsForAgents says, for each stack and cause, which cells of a running sweep wait for an
// agent: none of their stack is announced, or none of those takes work. A sweep in
// this state makes no progress and no error.
func WaitsForAgents(r proto.Report, agents []proto.AgentInfo) []proto.Wait {
	if r.State != registry.SweepRunning {
		return nil
	}
	return append(withoutAgents(r.Origin, unsettled(r), agents), waitsForTorch(r, agents)...)
}

// Unserved is WaitsForAgents from counts alone, which do not tell since when.
func Unserved(origin proto.Origin, inWork []registry.StackCells, agents []proto.AgentInfo) []proto.Wait {
	stacks := lists.Map(inWork, func(s registry.StackCells) proto.Wait {
		return proto.Wait{GPU: s.GPU, Driver: s.Driver, Cells: s.Cells}
	})
	return withoutAgents(origin, stacks, agents)
}

// withoutAgents returns the waits of the stacks that no agent works for.
func withoutAgents(origin proto.Origin, stacks []proto.Wait, agents []proto.AgentInfo) (waits []proto.Wait) {
	pools := map[proto.Pool][]proto.AgentInfo{}
	for _, a := range agents {
		pool := a.Stack.Pool(a.Origin)
		pools[pool] = append(pools[pool], a)
	}
	for _, w := range stacks {
		own := pools[proto.PoolOf(origin, w.GPU, w.Driver)]
		switch {
		case len(own) == 0:
			why := "no such agent is online"
			if len(agents) == 0 {
				why = "no agent is online"
			}
			w.Reason = proto.WaitNoAgent
			w.Message = fmt.Sprintf("%s for an agent with %s, driver %s, %s: %s",
				countWaiting(w.Cells), w.GPU, w.Driver, origin, why)
			w.Advice = startAgent(origin, w, len(pools[proto.PoolOf(proto.OriginSimulated, w.GPU, w.Driver)]) > 0)
			waits = append(waits, w)
		case !slices.ContainsFunc(own, statustext.TakesWork):
			waits = append(waits, waitsByCause(w, own)...)
		}
	}
	return waits
}

// waitsByCause returns a wait for each cause for which a stack's agents take no work. Only the first
// counts the cells in its fields, so that a sum over all waits is right.
func waitsByCause(stack proto.Wait, agents []proto.AgentInfo) (waits []proto.Wait) {
	groups := statustext.GroupAgents(agents)
	for i, g := range groups {
		w := stack
		w.Reason = proto.WaitNoWorkingAgent
		w.Message = fmt.Sprintf("%s (%s, %s): %s", countWaiting(w.Cells), diff.ShortGPU(w.GPU), w.Driver, g.Summary())
		w.Cause = g.Cause()
		w.Detail = g.Detail()
		w.Advice = g.Advice()
		if g.IsService() {
			w.Message = g.Summary() + ", so cells wait"
			w.Since = time.Time{} // the cells may have been queued long before the outage
		}
		if g.Kind == statustext.SetAside && len(groups) == 1 {
			w.Advice = inventory.SetAsideAdvice
		}
		if i > 0 {
			w.Cells = 0
		}
		waits = append(waits, w)
	}
	return waits
}

func countWaiting(cells int) string {
	if cells == 1 {
		return "1 cell waits"
	}
	return fmt.Sprintf("%d cells wait", cells)
}

// startAgent is what ends the wait for an agent; simulated is whether there are
// simulated ones of that stack.
func startAgent(origin proto.Origin, w proto.Wait, simulated bool) string {
	isVirtual := proto.GPUKindOf(w.Driver) == proto.GPUVirtual
	switch {
	case isVirtual && origin != proto.OriginSimulated:
		return "submit with --origin simulated for a virtual GPU"
	case isVirtual:
		return "start one with fleetctl agent --virtual --gpu NAME"
	case origin == proto.OriginSimulated && !strings.Contains(w.GPU, "H200"):
		return "use fleetctl agent --virtual, and driver: installed"
	case origin == proto.OriginSimulated:
		return "run fleetctl agent --config FILE --sim --sim-driver " + w.Driver
	case simulated:
		return "submit with --origin simulated to use simulated ones"
	}
	return "run fleetctl agent on a node with that GPU"
}

// unsettled counts the cells of a report that are in work, by stack.
func unsettled(r proto.Report) []proto.Wait {
	var out []proto.Wait
	of := func(gpu, driver string) *proto.Wait {
		at := slices.IndexFunc(out, func(w proto.Wait) bool { return w.GPU == gpu && w.Driver == driver })
		if at < 0 {
			at, out = len(out), append(out, proto.Wait{GPU: gpu, Driver: driver})
		}
		return &out[at]
	}
	for _, c := range r.Cells {
		switch c.State {
		case proto.CellPending, proto.CellRunning, proto.CellRecorded, proto.CellPredicted:
			of(c.GPU, c.Driver).Cells++
		}
	}
	for _, o := range r.Open {
		w := of(o.GPU, o.Driver)
		if w.Since = o.Since; w.Cells == 0 { // settled cells, which wait to be recorded again
			w.Cells = o.Cells
		}
	}
	slices.SortFunc(out, func(a, b proto.Wait) int {
		return cmp.Or(cmp.Compare(a.GPU, b.GPU), cmp.Compare(a.Driver, b.Driver))
	})
	return out
}
