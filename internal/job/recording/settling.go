package recording

import (
	"strings"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const (
	tooFewStepsWarning = "the recording ends before a whole training step ran beside the optimizer's state. " +
		"Later steps need more memory: record at least two steps of the optimizer"
	neverSteppedWarning = "the job made an optimizer that never took a step, so it has no state yet. " +
		"Later steps need more memory: record at least two steps of the optimizer"
)

// hasSettled reports whether a whole cycle of training ran after an optimizer last made state. It is the one rule for
// sweeps, for fleetctl measure and for stored recordings.
func hasSettled(o proto.Optimizer) bool {
	switch {
	case !o.MadeState:
		return o.HasStepped
	case o.Cycle == 0: // it gets its gradients in another way than by backward, or needs none
		return o.StepsAfter >= 1
	}

	// A cycle looks longer than it is if a gradient scaler skipped the first steps, or if passes to warm up came first.
	// Then the later steps tell. One is not enough, since the last cycle of an epoch may be short.
	return o.PassesAfter >= o.Cycle || o.StepsAfter >= 2
}

// judgeSettling goes by what the recorder has noted of the job's optimizers, or else by the stacks.
func (h *history) judgeSettling(optimizers []proto.Optimizer) proto.Settling {
	if len(optimizers) == 0 {
		optimizers = h.findOptimizers()
	}

	settling := proto.Settled
	for _, optimizer := range optimizers {
		if !optimizer.HasStepped {
			return proto.NeverStepped
		}
		if !hasSettled(optimizer) {
			settling = proto.Unsettled
		}
	}
	return settling
}

// describeSettling returns the warning for a run that has trained for too few steps, or "".
func (r *Run) describeSettling(h *history) string {
	switch h.judgeSettling(r.hints.Optimizers) {
	case proto.Unsettled:
		return tooFewStepsWarning
	case proto.NeverStepped:
		return neverSteppedWarning
	default:
		return ""
	}
}

// findOptimizers reads the optimizer that last made state from the stacks, for a snapshot that the job took itself.
// It knows only PyTorch's own optimizers, and sees only the steps in which they allocate.
func (h *history) findOptimizers() []proto.Optimizer {
	var optimizer proto.Optimizer
	passes := 0 // since the last step
	previous := inScript

	for op := int32(h.first); int(op) < len(h.ops); op++ {
		if !h.allocates(op) {
			continue
		}
		phase := h.phase(op)
		beginsStep := phase == inOptimizer && passes > 0

		switch {
		case phase == inBackward && previous != inBackward:
			passes++
			optimizer.PassesAfter++
		case beginsStep && h.ops[op].stack.makesState:
			optimizer = proto.Optimizer{HasStepped: true, MadeState: true, Cycle: passes}
			passes = 0
		case beginsStep:
			optimizer.StepsAfter++
			passes = 0
		}
		previous = phase
	}

	if !optimizer.MadeState {
		return nil
	}
	return []proto.Optimizer{optimizer}
}

func createsOptimizerState(f snapshot.Frame) bool {
	return f.Function == "_init_group" && strings.Contains(f.Short().File, "torch/optim/")
}
