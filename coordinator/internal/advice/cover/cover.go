// Package cover decides whether a result holds on a GPU. No other package compares results with GPUs: quotas,
// formulas, replicas, the sweeps to measure again and the GPUs that an answer names all follow from Check.
//
// A result holds on a GPU only if everything that is needed to show it is known. Whatever was not measured makes the
// coverage unknown, and is never taken for unchanged.
//
// Start reading at Check. A Pool applies it to all GPUs of one model and driver, and FindGaps to a whole answer.
package cover

import (
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// Status is the outcome of holding one result against one GPU.
type Status int

const (
	// Unknown means that the job may need more on the GPU, and that nobody can say how much.
	Unknown Status = iota
	// Holds means that the result is right for the GPU as it is.
	Holds
	// Raise means that the result is right for the GPU once its Adjustment is applied.
	Raise
)

// Coverage says whether a result holds on a GPU. The zero value is unknown.
type Coverage struct {
	Status Status
	// Reason is set if the status is Unknown.
	Reason proto.UncoveredReason
	// Detail explains a reason that lies in the job, and is empty for the others.
	Detail string
	// Adjustment is zero if the result holds. With an unknown status, it has what the GPU's last readings call for.
	Adjustment
	Match Match
}

// Adjustment is how much worse off a job is on a GPU than it was when it was measured.
type Adjustment struct {
	// Inside and Outside are how much more it needs inside and outside PyTorch's allocator.
	Inside  proto.Bytes
	Outside proto.Bytes
	// LessUsable is how much less memory the card has for it.
	LessUsable proto.Bytes
}

// Match says whether a run on a GPU would show the same context and card as a result's run did.
type Match int

// The matches. A GPU that is better for jobs has changed too.
const (
	MatchUnknown Match = iota
	MatchSame
	MatchChanged
)

// Check holds one result against one GPU. It never lowers a result, and ignores differences within the tolerance.
func Check(result Result, gpu GPU) Coverage {
	if gpu.isLeftOut() {
		return Coverage{Reason: proto.UncoveredDiffers}
	}
	coverage := Coverage{
		Reason:     findReason(result, gpu),
		Adjustment: adjust(result, gpu),
		Match:      match(result, gpu),
	}
	if !isOfOtherStack(coverage.Reason) {
		coverage.addJobReason(result, gpu)
	}
	switch {
	case coverage.Reason != "":
		coverage.Status = Unknown
	case coverage.Adjustment == Adjustment{}:
		coverage.Status = Holds
	default:
		coverage.Status = Raise
	}
	return coverage
}

func isOfOtherStack(reason proto.UncoveredReason) bool {
	return reason == proto.UncoveredDiffers || reason == proto.UncoveredDriver || reason == proto.UncoveredTorch
}

// addJobReason notes that a result is not of the job that would run on the GPU, if that is so.
func (c *Coverage) addJobReason(result Result, gpu GPU) {
	if why := gpu.explainChange(result.Claim); why != "" {
		c.Reason = proto.UncoveredJobChanged
		c.Detail = why
	} else if result.IgnoredVariable != "" {
		c.Reason = proto.UncoveredVariable
		c.Detail = fmt.Sprintf("because %.64s was not in force when the job was measured; "+
			"it is measured again once all agents are upgraded", result.IgnoredVariable)
	}
}

// findReason says why nobody can tell what a job needs on a GPU, or returns "". Of several reasons it gives the one
// that has to be dealt with first.
func findReason(result Result, gpu GPU) proto.UncoveredReason {
	switch {
	case gpu.needsMoreThanItsBaseline():
		return proto.UncoveredDiffers
	case gpu.Driver != result.Driver:
		return proto.UncoveredDriver
	case runsUnderOtherTorch(result, gpu), !hasComparableContext(result, gpu):
		return proto.UncoveredTorch
	case !gpu.Context.Known(), gpu.Stale:
		return proto.UncoveredContext
	case !result.Context.Known():
		return proto.UncoveredOldResult
	case fractionOverflows(result, gpu):
		return proto.UncoveredFraction
	}
	return ""
}

func runsUnderOtherTorch(result Result, gpu GPU) bool {
	bothKnown := result.Torch != "" && gpu.Torch != ""
	return bothKnown && gpu.Torch != result.Torch
}

// hasComparableContext reports whether a GPU's context says anything about the job's. Each torch has its own.
func hasComparableContext(result Result, gpu GPU) bool {
	if result.ContextTorch == "" || gpu.Torch == result.ContextTorch {
		return true
	}
	return result.Torch != "" && gpu.Torch == result.Torch
}

// fractionOverflows reports whether a cap that is set as a fraction of the answer's card lets the job exceed its
// reserve on a GPU, because that has more memory.
func fractionOverflows(result Result, gpu GPU) bool {
	larger, known := gpu.Usable.Minus(result.Card)
	if !known {
		return false
	}
	excess := float64(result.Cap) * float64(larger) / float64(result.Card.Bytes())
	return excess > float64(tolerance)
}

func adjust(result Result, gpu GPU) Adjustment {
	adjustment := Adjustment{Inside: result.InsideIncrease}
	if change, known := usableChange(result.Run, gpu); known {
		adjustment.LessUsable = max(0, -change)
	}
	if !hasComparableContext(result, gpu) {
		return adjustment
	}
	if change, known := contextChange(result.Run, gpu); known {
		adjustment.Outside = max(0, change)
	}
	if !hasBaselines(result, gpu) {
		adjustment.Outside = max(adjustment.Outside, result.OutsideIncrease)
	}
	return adjustment
}

// hasBaselines reports whether both sides have a measured baseline, which says more than a stored increase does.
func hasBaselines(result Result, gpu GPU) bool {
	return result.HasBaseline && gpu.Context.Known()
}

// contextChange returns how much larger a GPU's context is than that of a run.
func contextChange(run Run, gpu GPU) (change proto.Bytes, known bool) {
	change, known = gpu.Context.Minus(run.Context)
	return dropNoise(change), known
}

// usableChange returns how much more usable memory a GPU has than that of a run. If the GPU's was not
// measured, the totals stand in for it.
func usableChange(run Run, gpu GPU) (change proto.Bytes, known bool) {
	if gpu.Usable.Known() {
		change, known = gpu.Usable.Minus(run.Usable)
	} else {
		change, known = gpu.Total.Minus(run.Total)
	}
	return dropNoise(change), known
}

func match(result Result, gpu GPU) Match {
	if result.HasOtherCard(gpu) {
		return MatchChanged
	}
	if !hasComparableContext(result, gpu) || !gpu.Context.Known() {
		return MatchUnknown
	}
	change, known := contextChange(result.Run, gpu)
	if !known || change != 0 { // a new run would also give a result the baseline that it lacks
		return MatchChanged
	}
	return MatchSame
}

// HasOtherContext reports whether a GPU's context is known to differ from the run's.
func (run Run) HasOtherContext(gpu GPU) bool {
	change, _ := contextChange(run, gpu)
	return change != 0
}

// HasOtherCard reports whether a GPU's total or usable memory is known to differ from the run's.
func (run Run) HasOtherCard(gpu GPU) bool {
	totalChange, _ := gpu.Total.Minus(run.Total)
	if dropNoise(totalChange) != 0 {
		return true
	}
	// Early agents stored NVML's total as the usable memory, which is no sign of a change.
	if run.Usable == run.Total {
		return false
	}
	change, _ := usableChange(run, gpu)
	return change != 0
}
