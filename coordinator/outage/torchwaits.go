package outage

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// waitsForTorch lists the cells of a torch upgrade whose GPU and driver have agents, but
// none with that torch. The other agents keep handing their tasks back.
func waitsForTorch(r proto.Report, agents []proto.AgentInfo) []proto.Wait {
	wanted := func(c proto.CellReport) proto.Stack {
		return proto.Stack{GPU: c.GPU, Driver: c.Driver, Torch: c.Torch, CUDA: c.CUDA}
	}
	running := lists.Keep(r.Cells, func(c proto.CellReport) bool {
		return c.Torch != "" && c.State == proto.CellRunning
	})
	var waits []proto.Wait
	for _, cells := range lists.Group(running, wanted) {
		s := wanted(cells[0])
		inPool := func(a proto.AgentInfo) bool { return a.Stack.Pool(a.Origin) == s.Pool(r.Origin) }
		hasTorch := func(a proto.AgentInfo) bool {
			return inPool(a) && a.Stack.Torch == s.Torch && a.Stack.CUDA == s.CUDA
		}
		if slices.ContainsFunc(agents, inPool) && !slices.ContainsFunc(agents, hasTorch) {
			const form = "no agent with %s, driver %s has torch %s for CUDA %s, which this sweep tests"
			const advice = "start one whose --python has it, or end the sweep: fleetctl matrix cancel "
			waits = append(waits, proto.Wait{
				Reason: proto.WaitNoAgent, GPU: s.GPU, Driver: s.Driver, Cells: len(cells),
				Message: fmt.Sprintf(form, s.GPU, s.Driver, s.Torch, s.CUDA), Advice: advice + string(r.Matrix.ID),
			})
		}
	}
	return waits
}
