package recording

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Growth describes a job that keeps more memory after every step.
type Growth struct {
	BytesPerStep proto.Bytes `json:"bytes_per_step"`
	// Steps is about how many were recorded.
	Steps int `json:"steps"`
	// FullAtStep is about when the recorded GPU is full; 0 if its size is unknown.
	FullAtStep int64 `json:"full_at_step,omitempty"`
	// Line allocated most of what is kept, as FILE:NUMBER; empty without Python stacks.
	Line string `json:"line,omitempty"`

	loop    loop
	crashed bool // the job ran out of memory
}

const (
	minGrowingSteps = 4
	// minGrowth in all ignores a list of losses, which costs 512 bytes a step.
	minGrowth = 2 * proto.MiB
)

// findGrowth returns the growth of a loop that still grows when it ends, or nil.
func (h *history) findGrowth() *Growth {
	var found *Growth
	for _, l := range h.loops {
		if rate := h.findGrowthRate(l); rate > 0 && (found == nil || l.steps() > found.loop.steps()) {
			found = &Growth{BytesPerStep: rate, Steps: len(h.extendCuts(l)) - 1, loop: l}
		}
	}
	return found
}

// findGrowthRate returns the bytes that a step adds, or 0 if the loop cannot show that.
func (h *history) findGrowthRate(l loop) proto.Bytes {
	if l.steps() < minGrowingSteps || l.mayBeLayers {
		return 0
	}
	// Blocks that outlive the loop show a leak however much the steps vary. Small results that
	// the job collects, and frees before it goes on, are none.
	rate := h.keepingRate(l, l.last())
	if 100*int64(rate)*int64(l.steps()) < h.peak(l.cuts[0], l.last()) {
		end := int32(len(h.ops) - 1)
		for end > l.last() && !h.allocates(end) {
			end--
		}
		rate = min(rate, h.keepingRate(l, end))
	}
	if rate > 0 && h.countKept(l.cuts[1], l.last()) > 0 {
		return rate
	}
	// The bytes in use also show one tensor that is replaced by ever larger ones.
	var added []int64
	for i := 1; i < l.steps()-1; i++ {
		added = append(added, h.ops[l.cuts[i+1]].live-h.ops[l.cuts[i]].live)
	}
	if len(added) >= 2*minGrowingSteps && slices.Min(added) > 0 && h.outgrowsInputs(l) {
		return steadyRate(added)
	}
	return 0
}

// keepingRate returns the bytes that each step allocates and that are still in use at a later operation.
func (h *history) keepingRate(l loop, until int32) proto.Bytes {
	kept := make([]int64, l.steps()-1) // the last step's results are still in use
	if !l.guessed {                    // and so are the previous ones, at the end of its forward pass
		kept = kept[1:]
	}
	for i := range kept {
		for op := l.cuts[i]; op < l.cuts[i+1]; op++ {
			if p := h.ops[op].partner; (p == never || p >= until) && h.phase(op) != inOptimizer {
				kept[i] += h.size(op)
			}
		}
	}
	if len(kept) > 3 { // the first step fills caches
		kept = kept[1:]
	}
	return steadyRate(withoutSpikes(kept))
}

// outgrowsInputs reports whether what the script hands from step to step, such as the result of
// torch.cat, grows faster than the step's own tensors. What a module hands on is its cache.
func (h *history) outgrowsInputs(l loop) bool {
	measure := func(step int) (handedOn, own float64) {
		for op := l.cuts[step]; op < l.cuts[step+1]; op++ {
			if freed := h.ops[op].partner; op < freed && freed < l.cuts[step+1] {
				own += float64(h.size(op))
			} else if h.allocates(op) && h.phase(op) == inScript {
				handedOn += float64(h.size(op))
			}
		}
		return max(1, handedOn), max(1, own)
	}
	late := l.steps() - 2
	firstHandedOn, firstOwn := measure(1)
	lastHandedOn, lastOwn := measure(late)
	grown := float64(h.ops[l.cuts[late+1]].live - h.ops[l.cuts[2]].live)
	return 2*(lastHandedOn-firstHandedOn) >= grown && lastHandedOn/firstHandedOn-1 > 1.5*(lastOwn/firstOwn-1)
}

// withoutSpikes lowers up to two amounts that are far above all others. Under gradient
// accumulation, optimizer state and the last gradients appear in the middle of the loop.
func withoutSpikes(amounts []int64) []int64 {
	if len(amounts) < 6 {
		return amounts
	}
	third := slices.Sorted(slices.Values(amounts))[len(amounts)-3]
	for i, amount := range amounts {
		if amount > 2*third {
			amounts[i] = third
		}
	}
	return amounts
}

// steadyRate returns the mean of the amounts, or 0 unless each third has its share.
func steadyRate(amounts []int64) proto.Bytes {
	var thirds [3]int64
	var total int64
	for i, amount := range amounts {
		thirds[3*i/len(amounts)] += amount
		total += amount
	}
	if proto.Bytes(total) < minGrowth || 8*slices.Min(thirds[:]) < total {
		return 0
	}
	return proto.Bytes(total / int64(len(amounts)))
}

// String says how fast memory grows and what follows from it.
func (g *Growth) String() string {
	full := fmt.Sprintf("100 more steps take %s more", 100*g.BytesPerStep)
	if steps := 10 * proto.GiB / g.BytesPerStep; steps > 1 {
		full = fmt.Sprintf("every 10 GiB of free GPU memory is full after %d more", int64(steps))
	}
	if g.FullAtStep > 0 {
		full = fmt.Sprintf("this GPU is full at about step %d", g.FullAtStep)
	}
	if g.crashed {
		return fmt.Sprintf("%s. It ran out after about %d steps", g.DescribeCause(), g.Steps)
	}
	if g.loop.guessed {
		full += ". These steps are a guess: if they are the layers of one pass, this is no leak"
	}
	return fmt.Sprintf("%s. The answer covers only the recorded steps (about %d); %s", g.DescribeCause(), g.Steps, full)
}

// DescribeCause says how fast memory grows and, if it is known, from which line.
func (g *Growth) DescribeCause() string {
	text := fmt.Sprintf("memory grows by %s with each step", g.BytesPerStep)
	if g.Line != "" {
		text += ": the job keeps tensors from " + g.Line
	}
	return text
}

// LeakRemedy is what to do about Growth.
const LeakRemedy = "use .item() or .detach().cpu() on tensors that the job keeps after a step"

// Dominates reports whether there is growth, and it makes up a tenth or more of the memory in use.
func (g *Growth) Dominates(used proto.Bytes) bool {
	return g != nil && g.BytesPerStep*proto.Bytes(g.Steps) >= used/10
}

// FindGrowth returns the Growth of Analyze, except FullAtStep, without a replay; nil for none.
func (r *Run) FindGrowth() *Growth {
	h, _ := r.findSteps()
	return r.locateGrowth(h)
}

func (r *Run) locateGrowth(h *history) *Growth {
	g := h.findGrowth()
	if g != nil {
		g.crashed, g.Line = r.gaps.refused != nil, r.findKeepingLine(h, g.loop)
	}
	return g
}
