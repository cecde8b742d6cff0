package health

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// Agents reports the agents that need a person, with one finding for each kind.
func Agents(agents []proto.AgentInfo) (found []Finding) {
	var quarantined []string
	var reason string
	for _, a := range agents {
		if a.State == proto.AgentQuarantined {
			quarantined, reason = append(quarantined, cmp.Or(a.Host, string(a.ID))), max(reason, a.Reason)
		}
	}
	if n := len(quarantined); n > 0 {
		message := fmt.Sprintf("%s quarantined on %s (%s)", counted(n, "agent is", "agents are"), listed(quarantined), reason)
		found = append(found, New(AgentsQuarantined, "", message, "fleetctl agents list gives each reason; an agent resumes once the cause is gone").Of(n))
	}
	return found
}
