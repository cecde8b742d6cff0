package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// WaitsForAgents says, one wait a stack, which cells of a running sweep wait for an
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

// withoutAgents completes the waits of the stacks that no agent works for, and drops the others.
func withoutAgents(origin proto.Origin, stacks []proto.Wait, agents []proto.AgentInfo) []proto.Wait {
	announced, working, reasons := map[proto.Pool]bool{}, map[proto.Pool]bool{}, map[proto.Pool][]string{}
	setAside := map[proto.Pool]bool{}
	for _, a := range agents {
		pool := a.Stack.Pool(a.Origin)
		announced[pool], setAside[pool] = true, (setAside[pool] || !announced[pool]) && a.Reason == inventory.SetAsideReason
		if a.State != proto.AgentQuarantined && a.State != proto.AgentDraining && a.State != proto.AgentWaiting {
			working[pool] = true
			continue
		}
		text := fmt.Sprintf("%s is %s", a.ID, a.State)
		if a.Host != "" {
			text = fmt.Sprintf("%s on %s is %s", a.ID, a.Host, a.State)
		}
		if a.Reason != "" {
			text += " (" + a.Reason + ")"
		}
		reasons[pool] = append(reasons[pool], text)
	}
	var out []proto.Wait
	for _, w := range stacks {
		pool := proto.PoolOf(origin, w.GPU, w.Driver)
		if working[pool] {
			continue
		}
		why := "no agent is online"
		if w.Reason = proto.WaitNoAgent; len(agents) > 0 {
			why = "no such agent is online"
		}
		if announced[pool] {
			w.Reason, why = proto.WaitNoWorkingAgent, listReasons(reasons[pool])
			if setAside[pool] {
				w.Advice = inventory.SetAsideAdvice
			}
		} else {
			w.Advice = startAgent(origin, w, announced[proto.PoolOf(proto.OriginSimulated, w.GPU, w.Driver)])
		}
		verb := "cells wait"
		if w.Cells == 1 {
			verb = "cell waits"
		}
		w.Message = fmt.Sprintf("%d %s for an agent with %s, driver %s, %s: %s", w.Cells, verb, w.GPU, w.Driver, origin, why)
		out = append(out, w)
	}
	return out
}

// listReasons joins the first few agents' reasons. On a fleet that is shared with production, hundreds may wait.
func listReasons(reasons []string) string {
	const most = 3
	if len(reasons) <= most {
		return strings.Join(reasons, ", ")
	}
	return fmt.Sprintf("%s, and %d more take no work", strings.Join(reasons[:most], ", "), len(reasons)-most)
}

// startAgent is what ends the wait for an agent; simulated is whether there are
// simulated ones of that stack.
func startAgent(origin proto.Origin, w proto.Wait, simulated bool) string {
	switch {
	case strings.HasSuffix(w.Driver, "virtual"):
		return "start one with that GPU's name: fleetctl agent --virtual --gpu NAME --config FILE, and submit with --origin simulated"
	case origin == proto.OriginSimulated && !strings.Contains(w.GPU, "H200"):
		return "agents with --sim are H200s; start a virtual one (fleetctl agent --virtual --gpu NAME --config FILE), and submit with driver: installed"
	case origin == proto.OriginSimulated:
		return "start one: fleetctl agent --sim --sim-driver " + w.Driver + " --config FILE"
	case simulated:
		return "only simulated agents have this GPU and driver: use them with matrix submit --origin simulated"
	}
	return "start one on a node with that GPU: fleetctl agent --config FILE"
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
	slices.SortFunc(out, func(a, b proto.Wait) int { return cmp.Or(cmp.Compare(a.GPU, b.GPU), cmp.Compare(a.Driver, b.Driver)) })
	return out
}

// Wait is the trouble as a sweep's report has it, with what it costs and what to do.
func (t Trouble) Wait() proto.Wait {
	w := proto.Wait{Reason: proto.WaitRefused, Detail: t.Message, Since: t.Since,
		Message: "the leader cannot use a service that it needs (" + string(t.Part) + ")", Advice: "see the leader's log"}
	switch t.Part {
	case PartQueue:
		w.Message = "NATS cannot store tasks or results"
		w.Advice = "check the disk and the log of the NATS server, and free some space. The built-in server then recovers by itself; restart any other. Nothing is lost"
		if t.Silent {
			w.Reason, w.Message = proto.WaitAgentsUnknown, "cannot list the agents: NATS does not answer the coordinators"
			w.Advice = "start NATS, or check queue.url and the credentials in the coordinators' configuration. Sweeps wait until then, and nothing is lost"
		}
		if strings.Contains(t.Message, queue.ErrNoLeader.Error()) { // followers get the leader's error only as text
			w.Reason, w.Message = proto.WaitAgentsUnknown, queue.ErrNoLeader.Error()
			w.Detail = strings.ReplaceAll(w.Detail, w.Message+": ", "")
			w.Advice = "start the NATS servers that are down. Then run fleetctl config check, which says whether each stream has three copies. Sweeps wait until then"
		}
	case PartTraces:
		w.Message = "the leader cannot read the trace store, so it cannot compute boundaries"
		w.Advice = "check that it is running and accepts the coordinators' keys. Nothing is lost"
	case PartPrograms:
		w.Message = "the leader cannot write to the trace store, so sweeps need more GPU runs than usual"
		w.Advice = "check its disk space, its limits and the coordinators' keys. Nothing is lost"
	}
	return w
}
