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
	"math"
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// fewestOrders are replayed whatever they cost.
const fewestOrders = 8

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

	steps []*Step // of a LongRun
}

// Search says how a cap is looked for.
type Search struct {
	Settings allocator.Settings
	// From is the lowest cap to try.
	From proto.Bytes
	// Headroom is the share above the cap so far within which some orders are tried. An order that fits one cap may
	// fail under a higher one, at which the allocator empties its cache later, and a job gets more than is found here.
	Headroom float64
	// Passes orders in a row must fit, unless Work allocations and frees have been replayed first.
	Passes, Work int
	// Stop, if set, ends the search early. Its result is then of no use.
	Stop func() bool

	// staysNear tries no cap beyond the headroom.
	staysNear bool
}

// Found is the result of a search.
type Found struct {
	Cap proto.Bytes
	// Orders is how many were replayed, and Work counts their allocations and frees.
	Orders, Work int
}

// FindCap raises a cap until many random orders in a row fit in it. Rarer orders are worse still, so the caller must
// add an allowance.
func (l Loop) FindCap(s Search) Found {
	const highest = 1 << 58
	goesOn := func() bool { return s.Stop == nil || !s.Stop() }
	random := rand.New(rand.NewPCG(1, 2))

	found := Found{Cap: s.From}
	hasWorkLeft := func() bool { return found.Work < s.Work || found.Orders < fewestOrders }
	for passes := 0; passes < s.Passes && hasWorkLeft() && goesOn(); found.Orders++ {
		order := l.Draw(random)
		passes++

		limit := found.Cap + s.findExtra(found)
		for raise := limit / 200; limit < highest && goesOn(); raise += raise / 2 {
			result := l.replay(order, s.Settings, limit, found.Cap)
			found.Work += result.work
			if result.needed > found.Cap {
				found.Cap = result.needed
				passes = 0
			}
			if result.fits {
				break
			}

			limit = (limit + raise + 1).RoundUp(proto.DefaultStep)
			found.Cap = limit
			passes = 0
		}
	}
	return found
}

// findExtra returns how far above the cap so far the next order is tried. Every third one gets twice the cap,
// which shows the narrow fail bands of all caps up to there. The others are spread over the headroom.
func (s Search) findExtra(sofar Found) proto.Bytes {
	if looksFar := s.Headroom > 0 && !s.staysNear && showsBands(s.Settings); looksFar && sofar.Orders%3 == 2 {
		return sofar.Cap
	}
	_, share := math.Modf(float64(sofar.Orders) * math.Phi)
	return proto.Bytes(share * s.Headroom * float64(sofar.Cap)).RoundDown(proto.DefaultStep)
}

// showsBands reports whether a replay shows the fail bands below its cap. It does not if the allocator gives back more
// than whole segments, or acts on its cap before it gets there.
func showsBands(s allocator.Settings) bool { return !s.Expandable && s.GCThreshold == 0 && !s.NoRetry }

// outcome is what the replay of one order shows.
type outcome struct {
	fits bool
	// needed is the end of the highest range of lower caps under which the order is sure to fail, or 0.
	needed proto.Bytes
	// work counts the actions.
	work int
}

// replay takes the steps in one order under a cap. It also looks for the caps between floor and that one which fail.
//
// Say that the allocator has held at most 484 MiB, and now takes 2 MiB more with no unused segment to give back. Under
// a cap of 484 it would have done all the same so far, and would fail here. So one replay finds such narrow fail bands.
func (l Loop) replay(order []Turn, settings allocator.Settings, limit, floor proto.Bytes) (result outcome) {
	a := allocator.New(settings, allocator.Limit{Cap: max(1, int64(limit)-l.Small)}, 0)
	open := []*cursor{Turn{Step: l.Fixed, Scale: 1}.open(0)}
	var due []*cursor
	findsBands := limit > floor && showsBands(settings)

	for position, turn := range order {
		open = slices.DeleteFunc(open, func(c *cursor) bool { return len(c.left) == 0 })
		open = append(open, turn.open(position))

		// A job that keeps something of each step has many open cursors, of which few act during this one.
		end := float64(position + 1)
		due = appendDue(due[:0], open, end)

		for next := findNext(due, end); next != nil; next = findNext(due, end) {
			result.work++
			before := a.PeakReserved()
			if !next.advance(a) {
				return result
			}

			isHigher := a.PeakReserved() > max(before, int64(floor)-l.Small)
			if findsBands && isHigher && a.Pinned() > before {
				result.needed = proto.Bytes(a.Pinned() + l.Small).RoundUp(proto.DefaultStep)
			}
		}
	}

	result.fits = true
	return result
}
