package inventory

import (
	"github.com/oomfleet/oomfleet/proto"
)

// WouldChangeTorch reports whether a cell whose results come from some torch would run under another one now. Further
// runs would then be filed with that version, and do nothing for the results.
func (vs Verdicts) WouldChangeTorch(origin proto.Origin, c proto.Cell, torch string) bool {
	if c.Torch != "" || torch == "" {
		return false
	}
	_, isCommand := c.Workload.Command()
	// A command may bring a torch of its own, unless it is known to have run under an agent's.
	followsAgents := !isCommand
	var usual string
	for _, m := range vs {
		if poolOf(m.gpu.Origin, m.gpu.Stack) != (poolKey{origin, c.GPU, c.Driver}) {
			continue
		}
		followsAgents = followsAgents || m.gpu.Stack.Torch == torch || m.gpu.From.Torch == torch
		if m.usualTorch == "" && m.gpu.Stack.Torch != "" {
			usual = m.gpu.Stack.Torch
		}
	}
	return followsAgents && usual != "" && usual != torch
}
