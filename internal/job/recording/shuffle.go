package recording

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

const (
	// maxOrder is the most steps in one simulated order. Longer recordings are sampled.
	maxOrder = 64
	// maxSampled steps are kept to draw from, beside the largest.
	maxSampled = 256
	// maxLifetime is how many steps a block may outlive its own and still belong to it.
	maxLifetime = 3
)

// action allocates a block (size > 0), frees it (size 0) or empties the cache.
type action struct {
	at           float64 // in steps since the start of its list
	size, stream int64
	block        int32
}

const emptyCache = -1 // as an action's size

// actions are those of one step, or those that stay in place, in order of time.
type actions struct {
	list   []action
	blocks int32
}

// shuffler simulates a loop's steps in other orders. Short-lived blocks move with their
// step. Weights, optimizer state and other long-lived blocks keep their time, so they
// land among the cached segments of whichever step comes first.
type shuffler struct {
	steps   []actions
	sampled []int // the steps that have their actions; the largest is first
	fixed   actions
	peak    int64 // the most bytes in use in the recording
	small   int64 // room for short-lived blocks of the small pool, which are not simulated
	work    int
	// accumulates says that gradients last for a few steps. They keep their time too.
	accumulates bool
}

func (h *history) newShuffler(l loop) *shuffler {
	cuts := h.extendCuts(l)
	n := len(cuts) - 1
	s := &shuffler{steps: make([]actions, n), peak: h.peak(int32(h.first), int32(len(h.ops))), sampled: h.sampleSteps(cuts)}
	timeOf := h.newClock(cuts, l.period)
	imbalance := make([]int, n+1) // 1 if a step keeps many blocks, -1 if it frees many older ones
	for step := range n {
		imbalance[step] = cmp.Compare(h.countKept(cuts[step], cuts[step+1])/(2+int(l.period)/100), 0)
	}
	add := func(step int, from, to int32) {
		var small int64
		for op := from; op < to; op++ {
			e, size := h.events[h.ops[op].event], h.size(op)
			_, born := timeOf(op)
			if step >= 0 && h.emptiesCache(max(0, op-1), op) {
				s.steps[step].list = append(s.steps[step].list, action{at: born - float64(step), size: emptyCache})
			}
			lastStep, freed := timeOf(h.ops[op].partner)
			block := action{at: born, size: size, stream: e.Stream ^ int64(e.Pool)<<48}
			switch {
			case !h.allocates(op):
				if size <= smallRequest && lastStep == step {
					small -= size
				}
			case step < 0 && lastStep < 0:
			case step < 0 || lastStep-step > maxLifetime || lastStep == n && step < n-1:
				s.fixed.addBlock(block, freed)
			case lastStep > step && imbalance[step] > 0 && imbalance[lastStep] != 0:
				s.accumulates = s.accumulates || imbalance[lastStep] < 0
				s.fixed.addBlock(block, freed)
			case size <= smallRequest:
				small += size
				s.small = max(s.small, small)
			default:
				block.at -= float64(step)
				s.steps[step].addBlock(block, freed-float64(step))
			}
		}
	}
	add(-1, 0, cuts[0])
	for _, step := range s.sampled {
		add(step, cuts[step], cuts[step+1])
		s.steps[step].sortByTime()
	}
	s.fixed.sortByTime()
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

func (a *actions) addBlock(block action, freed float64) {
	block.block = a.blocks
	a.list = append(a.list, block, action{at: freed, block: a.blocks})
	a.blocks++
}

func (a *actions) sortByTime() {
	slices.SortStableFunc(a.list, func(x, y action) int { return cmp.Compare(x.at, y.at) })
}

// drawOrder returns a random order of steps that includes the largest.
func (s *shuffler) drawOrder(random *rand.Rand) []int {
	shuffle := func(list []int) { random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] }) }
	order := slices.Clone(s.sampled)
	shuffle(order[1:])
	order = order[:min(len(order), maxOrder)]
	shuffle(order)
	return order
}

// cursor is a list of actions that is being simulated.
type cursor struct {
	left  []action
	start float64
	ids   []int32 // the allocator's, by block
}

// fits reports whether the steps, in this order, fit in a cap.
func (s *shuffler) fits(order []int, set allocator.Settings, limit int64) bool {
	a := allocator.New(set, allocator.Limit{Cap: max(1, limit-s.small)}, 0)
	open := []*cursor{{left: s.fixed.list, ids: make([]int32, s.fixed.blocks)}}
	for position, step := range order {
		open = slices.DeleteFunc(open, func(c *cursor) bool { return len(c.left) == 0 })
		open = append(open, &cursor{s.steps[step].list, float64(position), make([]int32, s.steps[step].blocks)})
		for {
			var next *cursor
			at := float64(position + 1)
			for _, c := range open {
				if len(c.left) > 0 && c.start+c.left[0].at < at {
					next, at = c, c.start+c.left[0].at
				}
			}
			if next == nil {
				break
			}
			if s.work++; !next.advance(a) {
				return false
			}
		}
	}
	return true
}

// advance does the next action, and reports whether it fitted.
func (c *cursor) advance(a *allocator.Allocator) bool {
	act, ok := c.left[0], true
	c.left = c.left[1:]
	switch act.size {
	case emptyCache:
		a.EmptyCache()
	case 0:
		a.Free(c.ids[act.block])
	default:
		c.ids[act.block], ok = a.Malloc(act.size, act.stream)
	}
	return ok
}
