// Package orders finds the cap that a job needs when its steps differ in size. The segments that one step leaves in
// the allocator's cache seldom suit the next. Small tensors then settle in them, so that they cannot be given back when
// a large tensor needs room. How much is lost depends on the order of the steps, so this package joins the steps in
// random orders, replays those, and raises the cap until they all fit.
//
// The steps come from one of two places. Package recording cuts them out of a run whose steps differ, and shuffles
// them. [LongRun] cuts them out of a predicted run whose steps all have the full size, and shrinks each at random.
//
// Start reading at [Loop.FindCap]. Its orders come from a fixed seed, and its budget counts allocations and not time,
// so every machine arrives at the same cap.
package orders

import (
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// fewestOrders are replayed whatever they cost.
	fewestOrders = 8
	// percentForBands is the share of a search's work that goes to the caps within its headroom.
	percentForBands = 60
	// A search varies the variedOrders worst ones, but not before it has drawn ordersBeforeVarying.
	variedOrders, ordersBeforeVarying = 4, 200
)

// Loop is a job whose steps can come in many orders.
type Loop struct {
	// Fixed has the blocks that keep their time in every order, such as weights and optimizer state. So they land
	// among the cached segments of whichever step comes first. Its times count from the start of the first step.
	Fixed *Step
	// Peak is the most that the job's tensors hold at once.
	Peak proto.Bytes
	// Small is the room for the blocks of the small pool that the steps leave out.
	Small int64
	// Draw returns a random order.
	Draw func(*rand.Rand) []Turn
	// Vary, if set, returns a random order that is like a given one.
	Vary func(*rand.Rand, []Turn) []Turn

	steps []*Step // of a LongRun
}

// Search says how a cap is looked for.
type Search struct {
	Settings allocator.Settings
	// From is the lowest cap to try.
	From proto.Bytes
	// Headroom is the share above the cap so far within which some orders are tried under every cap. An order that fits
	// one cap may fail under a higher one, at which the allocator empties its cache later, and a job gets more than is
	// found here.
	Headroom float64
	// Passes orders in a row must fit, unless Work allocations and frees have been replayed first.
	Passes, Work int
	// Stop, if set, ends the search early. Its result is then of no use.
	Stop func() bool
}

// Found is the result of a search.
type Found struct {
	Cap proto.Bytes
	// Orders is how many were tried, in so many Replays. Work counts the allocations and frees of those.
	Orders, Replays, Work int
}

// FindCap raises a cap until many random orders in a row fit in it. Rarer orders are worse still, so the caller must
// add an allowance.
func (l Loop) FindCap(s Search) Found {
	f := &finder{loop: l, search: s, found: Found{Cap: s.From}}
	random := rand.New(rand.NewPCG(1, 2))

	var passes, workOnBands int
	for passes < s.Passes && (f.hasWorkLeft() || f.found.Orders < fewestOrders) && !f.isStopped() {
		order := f.pickOrder(random)
		f.found.Orders++
		before := f.found

		// Many replays of few orders find the bands, and one replay of many orders finds the rare ones that need most.
		isKnownToFit := false
		if s.Headroom > 0 && 100*workOnBands <= percentForBands*f.found.Work {
			isKnownToFit = f.raiseAboveBands(order)
			workOnBands += f.found.Work - before.Work
		}
		if !isKnownToFit {
			f.raiseUntilFits(order)
		}

		passes++
		if f.found.Cap > before.Cap {
			f.worst = append(f.worst, order)
			passes = 0
		}
	}
	return f.found
}

// finder is a search that is under way.
type finder struct {
	loop   Loop
	search Search
	found  Found
	// worst has the orders that have raised the cap, the worst last.
	worst [][]Turn
}

// pickOrder returns the next one to try. Orders that are worse than all of some hundred mostly resemble the worst of
// those. So the second half of a search varies them.
func (f *finder) pickOrder(random *rand.Rand) []Turn {
	hasDrawnEnough := 2*f.found.Work > f.search.Work && f.found.Orders > ordersBeforeVarying
	isTurnOfNewOrder := f.found.Orders%4 == 0
	if f.loop.Vary == nil || len(f.worst) == 0 || !hasDrawnEnough || isTurnOfNewOrder {
		return f.loop.Draw(random)
	}

	recent := f.worst[max(0, len(f.worst)-variedOrders):]
	return f.loop.Vary(random, recent[random.IntN(len(recent))])
}

func (f *finder) hasWorkLeft() bool { return f.found.Work < f.search.Work }

func (f *finder) isStopped() bool { return f.search.Stop != nil && f.search.Stop() }

// raiseUntilFits raises the cap, by ever larger steps, until an order fits in it.
func (f *finder) raiseUntilFits(order []Turn) {
	const highest = 1 << 58
	for raise := f.found.Cap / 200; f.found.Cap < highest && !f.isStopped(); raise += raise / 2 {
		if _, fits := f.replay(order, f.found.Cap); fits {
			return
		}
		f.found.Cap = (f.found.Cap + raise + 1).RoundUp(proto.DefaultStep)
	}
}

// raiseAboveBands raises the cap above the highest one within the headroom under which an order fails. It reports
// whether the order has been seen to fit the cap.
//
// A run that has held at most 484 MiB under a cap of 600 would have done the same under each cap in between. So the
// next one to try is 482, and a few replays cover all caps, even a band of 2 MiB.
func (f *finder) raiseAboveBands(order []Turn) (fits bool) {
	top := (f.found.Cap + proto.Bytes(f.search.Headroom*float64(f.found.Cap))).RoundUp(proto.DefaultStep)

	for limit := top; f.hasWorkLeft() && !f.isStopped(); {
		held, fits := f.replay(order, limit)
		if !fits {
			f.found.Cap = limit + proto.DefaultStep
			return limit < top
		}

		limit = (min(held, limit) - 1).RoundDown(proto.DefaultStep)
		if limit < f.found.Cap {
			return true
		}
	}
	return false
}

// replay takes the steps in one order under a cap. If they fit, it returns the most that the allocator has held.
func (f *finder) replay(order []Turn, limit proto.Bytes) (held proto.Bytes, fits bool) {
	f.found.Replays++
	a := allocator.New(f.search.Settings, allocator.Limit{Cap: max(1, int64(limit)-f.loop.Small)}, 0)
	open := []*cursor{Turn{Step: f.loop.Fixed, Scale: 1}.open(0)}
	var due []*cursor

	for position, turn := range order {
		open = slices.DeleteFunc(open, func(c *cursor) bool { return len(c.left) == 0 })
		open = append(open, turn.open(position))

		// A job that keeps something of each step has many open cursors, of which few act during this one.
		end := float64(position + 1)
		due = appendDue(due[:0], open, end)

		for next := findNext(due, end); next != nil; next = findNext(due, end) {
			f.found.Work++
			if !next.advance(a) {
				return 0, false
			}
		}
	}
	return proto.Bytes(a.Stats().ReservedPeak + f.loop.Small), true
}
