package memorymodel

import (
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/orders"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// LongRunWork is how many allocations and frees the long run of one size may replay, which takes about a fifth of
	// a second. It ends earlier once longRunPasses orders in a row have fitted.
	LongRunWork   = 1 << 22
	longRunPasses = 4000
	// longRunHeadroom takes in the caps that a quota's other margins lead to, and those of a formula.
	longRunHeadroom = 1
	// expandableSlowdown is how many times as long a replay takes with expandable segments.
	expandableSlowdown = 4
	// The more replays there have been, the less a rarer order exceeds their worst. So the allowance falls from a
	// quarter of what they have lost, with up to fewReplays, to a sixteenth with manyReplays.
	fewReplays, manyReplays = 200, 800
)

// LongRun is what a job needs whose steps have any size up to a given one.
type LongRun struct {
	// Cap is the lowest under which all replayed orders of steps fitted.
	Cap proto.Bytes
	// Allowance is for orders that are rarer than those.
	Allowance proto.Bytes
	// Work is how many allocations and frees were replayed.
	Work int
}

// ReplayLongRun replays the steps of a size at random smaller sizes. Only the Settings, From and Work of the search
// are used. The error is allocator.ErrStopped, or says why the model cannot give the steps.
func (r Replayer) ReplayLongRun(m Model, s Size, search orders.Search) (LongRun, error) {
	search.Passes = longRunPasses
	search.Headroom = longRunHeadroom

	var peak proto.Bytes
	found, err := r.searchLongRun(m, s, search, func(loop orders.Loop, search orders.Search) orders.Found {
		peak = loop.Peak
		return loop.FindCap(search)
	})

	lost := max(0, found.Cap-peak)
	allowance := lost / 4 * fewReplays / proto.Bytes(min(max(found.Replays, fewReplays), manyReplays))
	return LongRun{Cap: found.Cap, Allowance: allowance, Work: found.Work}, err
}

// ConfirmLongRun is ReplayLongRun for orders.Loop.Confirm. Its cap needs no allowance.
func (r Replayer) ConfirmLongRun(m Model, s Size, search orders.Search) (LongRun, error) {
	found, err := r.searchLongRun(m, s, search, orders.Loop.Confirm)
	return LongRun{Cap: found.Cap, Work: found.Work}, err
}

func (r Replayer) searchLongRun(
	m Model, s Size, search orders.Search, find func(orders.Loop, orders.Search) orders.Found,
) (_ orders.Found, err error) {
	if m.Load != nil {
		if m.Family, err = m.Load(); err != nil {
			return orders.Found{}, err
		}
	}
	if r.WaitTurn != nil {
		done := r.WaitTurn()
		defer done()
	}

	run, err := m.Family.ScalableAt(s.SeqLen, s.Batch, s.Chunk)
	if err != nil {
		return orders.Found{}, err
	}
	loop, hasSteps := orders.LongRun(run)
	if !hasSteps {
		return orders.Found{}, allocator.ErrNoScaling
	}

	search.Stop = r.Stop
	if search.Settings.Expandable {
		search.Work /= expandableSlowdown
	}
	found := find(loop, search)
	if r.stopped() {
		return orders.Found{}, allocator.ErrStopped
	}
	return found, nil
}
