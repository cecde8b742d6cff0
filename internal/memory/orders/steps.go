package orders

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// SmallBlock is the largest block of the allocator's small pool. Those that come and go are most of a job's
// allocations, and never share a segment with a large one. So a Loop only keeps room for them.
const SmallBlock = 1 << 20

// Block is one allocation of a step.
type Block struct {
	Size, Stream int64
	// Born and Freed count steps from the start of its own. A block that the next step frees halfway has Freed = 1.5.
	Born, Freed float64
	// Power says that the block takes Size * Turn.Scale^Power bytes.
	Power float64
}

// action allocates a block (size > 0), frees it (size 0) or empties the cache.
type action struct {
	at           float64
	size, stream int64
	block        int32
	power        int32 // an index into Step.powers
}

const emptyCache = -1 // as an action's size

// Step is what one step of a job allocates and frees.
type Step struct {
	actions []action
	blocks  int32
	powers  []float64
}

// NewStep returns the step that has these blocks, and empties the cache at these times.
func NewStep(blocks []Block, flushes []float64) *Step {
	s := &Step{blocks: int32(len(blocks))}
	for _, at := range flushes {
		s.actions = append(s.actions, action{at: at, size: emptyCache})
	}

	powers := map[float64]int32{}
	for i, b := range blocks {
		if _, isKnown := powers[b.Power]; !isKnown {
			powers[b.Power] = int32(len(s.powers))
			s.powers = append(s.powers, b.Power)
		}
		s.actions = append(s.actions,
			action{at: b.Born, size: b.Size, stream: b.Stream, block: int32(i), power: powers[b.Power]},
			action{at: b.Freed, block: int32(i)})
	}

	slices.SortStableFunc(s.actions, func(a, b action) int { return cmp.Compare(a.at, b.at) })
	return s
}

// Turn is a step in an order, with the size of its input as a share of the step's own.
type Turn struct {
	Step  *Step
	Scale float64
}

// cursor is a step that is being replayed. It stays open until all of its blocks have been freed.
type cursor struct {
	left    []action
	start   float64
	factors []float64 // by power
	ids     []int32   // the allocator's, by block
}

func (t Turn) open(position int) *cursor {
	c := &cursor{left: t.Step.actions, start: float64(position), ids: make([]int32, t.Step.blocks)}
	for _, power := range t.Step.powers {
		c.factors = append(c.factors, math.Pow(t.Scale, power))
	}
	return c
}

// advance does the next action, and reports whether it fitted.
func (c *cursor) advance(a *allocator.Allocator) bool {
	act := &c.left[0]
	c.left = c.left[1:]

	fits := true
	switch act.size {
	case emptyCache:
		a.EmptyCache()
	case 0:
		a.Free(c.ids[act.block])
	default:
		size := max(1, int64(float64(act.size)*c.factors[act.power]))
		c.ids[act.block], fits = a.Malloc(size, act.stream)
	}
	return fits
}

func (c *cursor) actsBefore(time float64) bool { return len(c.left) > 0 && c.start+c.left[0].at < time }

// appendDue appends the cursors that act before a time.
func appendDue(due, open []*cursor, before float64) []*cursor {
	for _, c := range open {
		if c.actsBefore(before) {
			due = append(due, c)
		}
	}
	return due
}

// findNext returns the cursor whose next action comes first, if that is before a time.
func findNext(open []*cursor, before float64) (next *cursor) {
	for _, c := range open {
		if c.actsBefore(before) {
			next = c
			before = c.start + c.left[0].at
		}
	}
	return next
}
