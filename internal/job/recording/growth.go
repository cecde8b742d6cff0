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
func (h *history) findGrowth(loops []loop, crashed bool) *Growth {
	var found *Growth
	for _, l := range loops {
		if l.steps() < minGrowingSteps || h.looksLikeLayers(l, loops, crashed) {
			continue
		}
		if rate, everyStep := h.growthRate(l); rate > 0 && (found == nil || everyStep) {
			found = &Growth{BytesPerStep: rate, Steps: l.steps() + 1 + int((patternOps-1)/l.period), loop: l}
		}
	}
	return found
}

// looksLikeLayers reports whether a loop may be a forward pass, which grows without leaking.
// Other work interrupts or follows one, unless it is all that the job does or the job crashed in it.
func (h *history) looksLikeLayers(l loop, loops []loop, crashed bool) bool {
	const maxLayers = 256
	if 5*int(l.period)*l.steps() < 3*l.span() || 2*h.countAllocations(l.last(), int32(len(h.ops))) > h.countAllocations(l.cuts[0], l.last()) {
		return true
	}
	hasLayers := slices.ContainsFunc(loops, func(inner loop) bool { return inner.steps() >= 3*l.steps() && inner.period > patternOps })
	if hasLayers || l.steps() > maxLayers {
		return false
	}
	return crashed && h.countKept(l.cuts[0], l.last()) >= 2*l.steps() || h.hasWeightsPerStep(l)
}

// hasWeightsPerStep reports whether several sizes of block exist once or more for each
// step before the loop begins, as the weights of layers do. A step that allocates as many
// again, as gradients, is a training step and no layer.
func (h *history) hasWeightsPerStep(l loop) bool {
	counts := map[int64]int{}
	for op := range l.cuts[0] {
		if p := h.ops[op].partner; (p == never || p >= l.last()) && h.size(op) > smallRequest {
			counts[h.size(op)]++
		}
	}
	again := map[int64]int{}
	for op := l.cuts[1]; op < l.cuts[2]; op++ {
		if h.allocates(op) {
			again[h.size(op)]++
		}
	}
	for layers := l.steps(); layers <= l.steps()+2; layers++ {
		sizes, trained := 0, true
		for size, n := range counts {
			if n%layers == 0 {
				sizes, trained = sizes+1, trained && 3*again[size] >= n // Adam keeps two more of each
			}
		}
		if sizes >= 2 && !trained {
			return true
		}
	}
	return false
}

func (h *history) countAllocations(from, to int32) (n int) {
	for i := from; i < to; i++ {
		if h.allocates(i) {
			n++
		}
	}
	return n
}

// countKept returns the number of allocations minus the number of frees.
func (h *history) countKept(from, to int32) int { return 2*h.countAllocations(from, to) - int(to-from) }

// growthRate returns the bytes that a step adds, and whether nearly every step adds some.
func (h *history) growthRate(l loop) (rate proto.Bytes, everyStep bool) {
	// Blocks that outlive the loop show a leak however much the steps vary. The bytes in
	// use also show one tensor that is replaced by ever larger ones.
	kept, added := make([]int64, l.steps()), make([]int64, l.steps())
	for i := range kept {
		added[i] = h.ops[l.cuts[i+1]].live - h.ops[l.cuts[i]].live
		for op := l.cuts[i]; op < l.cuts[i+1]; op++ {
			if p := h.ops[op].partner; p == never || p >= l.last() {
				kept[i] += h.size(op)
			}
		}
	}
	// The last step's results are still in use, and the first step creates optimizer state.
	if kept = kept[:len(kept)-1]; len(kept) > 3 {
		kept = kept[1:]
	}
	if rate, everyStep = steadyRate(withoutSpikes(kept)); rate > 0 && h.countKept(l.cuts[1], l.last()) > 0 {
		return rate, everyStep
	}
	if len(added) > 2*minGrowingSteps && slices.Min(added[1:]) > 0 && h.replacesGrowth(l) && !h.followsInputs(l) {
		return steadyRate(added[1:])
	}
	return 0, false
}

// replacesGrowth reports whether the last step allocates anew most of what the loop has added,
// as it does for a tensor that is replaced. The layers of two training steps also add memory
// one after another, first gradients and then optimizer state, but each only its own share.
func (h *history) replacesGrowth(l loop) bool {
	return 2*h.sumHandedOn(l.cuts[l.steps()-1], l.last()) >= h.ops[l.last()].live-h.ops[l.cuts[1]].live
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
func steadyRate(amounts []int64) (rate proto.Bytes, everyStep bool) {
	var thirds [3]int64
	var total, positive int64
	for i, amount := range amounts {
		thirds[3*i/len(amounts)] += amount
		total, positive = total+amount, positive+min(1, amount)
	}
	if proto.Bytes(total) < minGrowth || 8*slices.Min(thirds[:]) < total {
		return 0, false
	}
	return proto.Bytes(total / int64(len(amounts))), 4*positive >= 3*int64(len(amounts))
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
	return fmt.Sprintf("%s. The cap covers only the recorded steps (about %d); %s", g.DescribeCause(), g.Steps, full)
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
	h := newHistory(r.events, r.gaps.Before)
	return r.locateGrowth(h, h.findLoops())
}

func (r *Run) locateGrowth(h *history, loops []loop) *Growth {
	g := h.findGrowth(loops, r.gaps.refused != nil || r.gaps.failed)
	if g != nil {
		g.crashed, g.Line = r.gaps.refused != nil, r.findKeepingLine(h, g.loop)
	}
	return g
}
