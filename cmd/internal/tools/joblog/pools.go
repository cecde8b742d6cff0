package joblog

import (
	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/proto"
)

// isHeldByPools reports whether private pools are what fills the card: they hold a quarter of PyTorch's memory, or
// more than both the request and what is reserved but unused.
func isHeldByPools(r outcome.Reading) bool {
	if r.InPools == nil || r.Reserved == nil || *r.InPools < proto.MiB {
		return false
	}
	return *r.InPools >= *r.Reserved/4 || *r.InPools > max(orZero(r.Tried), orZero(outcome.UnusedPart(r)))
}

// suggestForPools says what private pools hold, and how to have them hold less.
func suggestForPools(r outcome.Reading) string {
	return "Private pools, such as those of CUDA graphs, hold " + r.InPools.InUnits() + " of PyTorch's " +
		r.Reserved.InUnits() + ", which the rest of the job cannot use. Capture fewer or smaller shapes, let the " +
		"graphs share one pool, or turn them off (torch.compile without mode=\"reduce-overhead\" or " +
		"\"max-autotune\"; vLLM: --enforce-eager)."
}
