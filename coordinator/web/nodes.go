package web

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// gpuRow is one GPU of the inventory. Its Check is never nil.
type gpuRow struct{ proto.AgentInfo }

// Name returns the GPU's host, or its agent if that announced none.
func (g gpuRow) Name() string { return cmp.Or(g.Host, string(g.ID)) }

// Status returns the agent's state, or "missing" if it vanished without signing off.
func (g gpuRow) Status() string {
	if g.Missing {
		return "missing"
	}
	return string(g.State)
}

// IsBroken reports whether the agent will not work again until somebody looks at its node. One that waits
// for the trace store or NATS will.
func (g gpuRow) IsBroken() bool {
	if g.State != proto.AgentQuarantined {
		return g.Missing
	}
	return !statustext.OfAgent(g.AgentInfo).IsService()
}

// ShortReason returns the agent's reason without the middle of a long error chain.
func (g gpuRow) ShortReason() string {
	if g.State == proto.AgentQuarantined && !g.IsBroken() {
		return statustext.OfAgent(g.AgentInfo).Summary() + ": " + shortError(g.Reason)
	}
	return statustext.Shorten(g.Reason, statustext.LineLimit)
}

// Differs reports whether the GPU's check found it unlike the others.
func (g gpuRow) Differs() bool { return g.Check.Verdict == proto.GPUDiffers }

// NeedsAction implements listed.
func (g gpuRow) NeedsAction() bool { return g.Differs() || g.IsBroken() }

// Seen returns when the agent last announced itself. It is zero if that is not known.
func (g gpuRow) Seen() time.Time {
	if g.SeenUnixMS <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(g.SeenUnixMS)
}

// listGPUs returns every GPU that the fleet remembers, sorted by host. While NATS is down, it returns them with an error.
func listGPUs(r *http.Request, client *api.Client) ([]gpuRow, error) {
	all, err := client.AllAgents(r.Context())
	if all.Warning != "" {
		err = errors.New(all.Warning)
	}
	rows := make([]gpuRow, len(all.Agents))
	for i, a := range all.Agents {
		if a.Check == nil {
			a.Check = &proto.GPUCheck{Verdict: proto.GPUUnknown, Why: "It has not been checked."}
		}
		rows[i] = gpuRow{a}
	}
	slices.SortStableFunc(rows, func(a, b gpuRow) int { return lists.CompareNatural(a.Name(), b.Name()) })
	return rows, err
}

// gpuCounts sums up the inventory. Verdicts and States are by their words.
type gpuCounts struct {
	GPUs, Hosts      int
	Verdicts, States map[string]int
}

// Online counts the GPUs whose agent is known to be connected.
func (c gpuCounts) Online() int {
	return c.GPUs - c.States["missing"] - c.States[string(proto.AgentOffline)] - c.States[string(proto.AgentUnknown)]
}

func countGPUs(rows []gpuRow) gpuCounts {
	counts := gpuCounts{len(rows), len(lists.Distinct(rows, gpuRow.Name)), map[string]int{}, map[string]int{}}
	for _, g := range rows {
		counts.Verdicts[string(g.Check.Verdict)]++
		counts.States[g.Status()]++
	}
	return counts
}

// nodesData is what the page of nodes shows.
type nodesData struct {
	list[gpuRow]
	Counts  gpuCounts
	Warning error
}

func (s *site) nodes(r *http.Request, client *api.Client) (any, error) {
	rows, err := listGPUs(r, client)
	if err != nil && len(rows) == 0 {
		return nil, err
	}
	return nodesData{newList(rows, []column[gpuRow]{
		{key: "host", title: "Host", text: gpuRow.Name},
		{key: "agent", title: "Agent", text: func(g gpuRow) string { return string(g.ID) }},
		{key: "gpu", title: "Card", menu: true, text: func(g gpuRow) string { return diff.ShortGPU(g.Stack.GPU) }},
		{key: "memory", title: "Memory", text: func(g gpuRow) string { return mibText(g.Card.Total) },
			compare: func(a, b gpuRow) int { return cmp.Compare(a.Card.Total, b.Card.Total) }},
		{key: "driver", title: "Driver", menu: true, text: func(g gpuRow) string { return g.Stack.Driver }},
		{key: "torch", title: "Torch", menu: true, text: func(g gpuRow) string { return g.Stack.Torch }},
		{key: "state", title: "State", menu: true, text: gpuRow.Status},
		{key: "verdict", title: "Verdict", menu: true, text: func(g gpuRow) string { return string(g.Check.Verdict) }},
		{key: "origin", title: "Origin", menu: true, hidden: true, text: func(g gpuRow) string { return string(g.Origin) }},
		{key: "why", title: "Why", hidden: true, text: explainGPU},
	}, r.URL.Query(), nodeRows), countGPUs(rows), err}, nil
}

// explainGPU returns the reasons that a GPU's row shows. A good GPU's would match every search for a cause.
func explainGPU(g gpuRow) string {
	if g.Check.Verdict == proto.GPUGood {
		return g.Reason
	}
	return strings.TrimSpace(g.Check.Why + " " + g.Reason)
}
