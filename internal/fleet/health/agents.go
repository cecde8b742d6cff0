package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Agents reports the GPUs of the inventory that need a person, with one finding for each kind. An
// agent that signed off is none of them, so a fleet may run its agents only when it has work.
func Agents(agents []proto.AgentInfo) (found []Finding) {
	missing := lists.Keep(agents, func(a proto.AgentInfo) bool { return a.State == proto.AgentOffline && a.Missing })
	quarantined := lists.Keep(agents, func(a proto.AgentInfo) bool { return a.State == proto.AgentQuarantined })
	differing := lists.Keep(agents, func(a proto.AgentInfo) bool {
		return a.Check != nil && a.Check.Verdict == proto.GPUDiffers
	})
	add := func(kind Kind, group []proto.AgentInfo, what, detail, advice string) {
		hosts := lists.Map(group, func(a proto.AgentInfo) string { return cmp.Or(a.Host, string(a.ID)) })
		found = append(found, New(kind, "", fmt.Sprintf("%s on %s (%s)", what, listed(hosts), detail), advice).Of(len(group)))
	}
	example := func(group []proto.AgentInfo, reason string) string {
		if len(group) > 1 {
			return "for example: " + reason
		}
		return reason
	}
	if n := len(missing); n > 0 {
		last := slices.MaxFunc(missing, func(a, b proto.AgentInfo) int { return cmp.Compare(a.SeenUnixMS, b.SeenUnixMS) })
		add(AgentsMissing, missing, counted(n, "agent", "agents")+" vanished", "last seen "+time.UnixMilli(last.SeenUnixMS).UTC().Format(minuteLayout),
			"start each again, or remove it with fleetctl agents forget HOST")
	}
	if n := len(quarantined); n > 0 {
		add(AgentsQuarantined, quarantined, counted(n, "agent is", "agents are")+" quarantined", example(quarantined, quarantined[0].Reason),
			"fleetctl agents list gives each reason; an agent resumes once the cause is gone")
	}
	if n := len(differing); n > 0 {
		add(GPUsDiffer, differing, counted(n, "GPU differs", "GPUs differ"), example(differing, differing[0].Check.Why),
			"fix the cause, then run fleetctl agents check HOST")
	}
	return found
}
