package recording

import (
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// listPlainTraining returns a step for each backward pass of a job that shows no calls of modules, because it has none
// or has compiled them away. The bytes that each line allocates for a step stand in for its inputs.
func (h *history) listPlainTraining() (steps []step) {
	var forwards [][]int32
	var forward []int32
	for op := int32(h.first); int(op) < len(h.ops); op++ {
		switch {
		case !h.allocates(op) || h.phase(op) == inOptimizer:
		case h.phase(op) != inBackward:
			forward = append(forward, op)
		case len(forward) > 0:
			forwards = append(forwards, forward)
			forward = nil
		}
	}
	if len(forwards) == 0 {
		return nil
	}
	// The first step also makes the weights, so the lines are those of the last.
	names := map[*stack]string{}
	for _, op := range forwards[len(forwards)-1] {
		if line := h.ops[op].stack; names[line] == "" && len(names) < proto.MaxStepInputs {
			names[line] = "bytes" + strconv.Itoa(len(names))
		}
	}
	for _, allocations := range forwards {
		s := step{trains: true, calls: []Call{{}}}
		for _, op := range allocations {
			if name := names[h.ops[op].stack]; name != "" {
				input := proto.StepInput{Name: name, Shape: []int{int(h.events[h.ops[op].event].Size)}}
				s.calls[0].Inputs = addInput(s.calls[0].Inputs, input)
				s.bytes += h.size(op)
			}
		}
		steps = append(steps, s)
	}
	return steps
}
