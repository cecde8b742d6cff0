package recording

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/orders"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxOrder is the most steps in one simulated order. Longer recordings are sampled.
	maxOrder = 64
	// maxSampled steps are kept to draw from, beside the largest.
	maxSampled = 256
	// maxLifetime is how many steps a block may outlive its own and still belong to it.
	maxLifetime = 3
)

// shuffler simulates a loop's steps in other orders. Short-lived blocks move with their
// step. Weights, optimizer state and other long-lived blocks keep their time, so they
// land among the cached segments of whichever step comes first.
type shuffler struct {
	orders.Loop
	steps   []*orders.Step
	sampled []int // the steps that have their actions; the largest is first
	// accumulates says that gradients last for a few steps. They keep their time too.
	accumulates bool
}

func (h *history) newShuffler(l loop) *shuffler {
	cuts := h.extendCuts(l)
	n := len(cuts) - 1
	s := &shuffler{steps: make([]*orders.Step, n), sampled: h.sampleSteps(cuts)}
	s.Peak = proto.Bytes(h.peak(int32(h.first), int32(len(h.ops))))
	timeOf := h.newClock(cuts, l.period)
	imbalance := make([]int, n+1) // 1 if a step keeps many blocks, -1 if it frees many older ones
	for step := range n {
		imbalance[step] = cmp.Compare(h.countKept(cuts[step], cuts[step+1])/(2+int(l.period)/100), 0)
	}

	var fixed []orders.Block
	cut := func(step int, from, to int32) *orders.Step {
		var blocks []orders.Block
		var flushes []float64
		var small int64
		for op := from; op < to; op++ {
			e, size := h.events[h.ops[op].event], h.size(op)
			_, born := timeOf(op)
			if step >= 0 && h.emptiesCache(max(0, op-1), op) {
				flushes = append(flushes, born-float64(step))
			}
			lastStep, freed := timeOf(h.ops[op].partner)
			block := orders.Block{Size: size, Stream: e.Stream ^ int64(e.Pool)<<48, Born: born, Freed: freed}
			switch {
			case !h.allocates(op):
				if size <= orders.SmallBlock && lastStep == step {
					small -= size
				}
			case step < 0 && lastStep < 0:
			case step < 0 || lastStep-step > maxLifetime || lastStep == n && step < n-1:
				fixed = append(fixed, block)
			case lastStep > step && imbalance[step] > 0 && imbalance[lastStep] != 0:
				s.accumulates = s.accumulates || imbalance[lastStep] < 0
				fixed = append(fixed, block)
			case size <= orders.SmallBlock:
				small += size
				s.Small = max(s.Small, small)
			default:
				block.Born -= float64(step)
				block.Freed -= float64(step)
				blocks = append(blocks, block)
			}
		}
		return orders.NewStep(blocks, flushes)
	}

	cut(-1, 0, cuts[0]) // all of its blocks are fixed
	for _, step := range s.sampled {
		s.steps[step] = cut(step, cuts[step], cuts[step+1])
	}
	s.Fixed = orders.NewStep(fixed, nil)
	s.Draw = s.drawOrder
	return s
}

// newClock returns a function that gives an operation's step, and its time in steps.
// Long-lived allocations take no time, so the first step lines up with the others.
func (h *history) newClock(cuts []int32, period int32) func(op int32) (step int, at float64) {
	n, ticks := len(cuts)-1, make([]int32, len(h.ops)+1)
	for i, op := range h.ops {
		if ticks[i+1] = ticks[i]; op.partner != never && int(op.partner)-i <= maxLifetime*int(period) {
			ticks[i+1]++
		}
	}
	return func(op int32) (int, float64) {
		step := sort.Search(len(cuts), func(i int) bool { return cuts[i] > op }) - 1
		switch {
		case op == never || step == n:
			return n, float64(n)
		case step < 0:
			return -1, float64(op - cuts[0])
		}
		return step, float64(step) + float64(ticks[op]-ticks[cuts[step]])/float64(1+ticks[cuts[step+1]]-ticks[cuts[step]])
	}
}

// sampleSteps returns the largest step, the first ones and an even sample of the rest.
func (h *history) sampleSteps(cuts []int32) []int {
	n, largest, most := len(cuts)-1, 0, int64(0)
	for i := range n {
		if peak := h.peak(cuts[i], cuts[i+1]); peak > most {
			largest, most = i, peak
		}
	}
	sampled := []int{largest}
	for i := range n {
		if i != largest && (i < maxOrder || i%(n/maxSampled+1) == 0) {
			sampled = append(sampled, i)
		}
	}
	return sampled
}

// emptiesCache reports whether memory goes back to the driver between two operations.
func (h *history) emptiesCache(from, to int32) bool {
	return slices.ContainsFunc(h.events[h.ops[from].event:h.ops[to].event], func(e allocator.Event) bool { return e.ReservedChange() < 0 })
}

// drawOrder returns a random order of steps that includes the largest.
func (s *shuffler) drawOrder(random *rand.Rand) []orders.Turn {
	shuffle := func(list []int) { random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] }) }
	order := slices.Clone(s.sampled)
	shuffle(order[1:])
	order = order[:min(len(order), maxOrder)]
	shuffle(order)
	return lists.Map(order, func(step int) orders.Turn { return orders.Turn{Step: s.steps[step], Scale: 1} })
}
