package apiserver

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// addUndelivered names the cells of a sweep whose result is with an agent that cannot deliver it. It rewords the
// wait for those agents, or adds one if others still work.
func addUndelivered(waits []proto.Wait, view registry.View, id proto.MatrixID, agents []proto.AgentInfo) []proto.Wait {
	for _, group := range statustext.GroupAgents(agents) {
		cells := undeliveredCells(view, id, group.Agents)
		if !group.IsService() || len(cells) == 0 {
			continue
		}
		at := slices.IndexFunc(waits, func(w proto.Wait) bool { return w.Cause == group.Cause() })
		if at < 0 {
			at = len(waits)
			waits = append(waits, proto.Wait{Reason: proto.WaitNoWorkingAgent, Cause: group.Cause(),
				Detail: group.Detail(), Advice: group.Advice()})
		}
		waits[at].Message = fmt.Sprintf("%s, so %s had to wait", group.Summary(), statustext.ListNames(cells))
	}
	return waits
}

// undeliveredCells returns the sizes of a sweep's cells whose open task one of the agents has.
func undeliveredCells(view registry.View, id proto.MatrixID, agents []proto.AgentInfo) (sizes []string) {
	for _, agent := range agents {
		if agent.Task == "" {
			continue
		}
		record := view.Records.Get(registry.KeyOfTask(agent.Task))
		if record == nil || !slices.Contains(record.Sweeps, id) {
			continue
		}
		if slices.ContainsFunc(record.Open, func(open registry.OpenTask) bool { return open.Task.ID == agent.Task }) {
			sizes = append(sizes, fmt.Sprintf("L%d B%d", record.Cell.SeqLen, record.Cell.Batch))
		}
	}
	return sizes
}
