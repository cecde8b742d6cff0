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
	// longRunHeadroom takes in the caps that a quota's other margins lead to.
	longRunHeadroom = 0.08
	// expandableSlowdown is how many times as long a replay takes with expandable segments.
	expandableSlowdown = 4
	// The more orders have been replayed, the less a rarer one exceeds their worst. So the allowance falls from a
	// quarter of what they have lost, with up to fewOrders, to a sixteenth with manyOrders.
	fewOrders, manyOrders = 200, 800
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
func (r Replayer) ReplayLongRun(m Model, s Size, search orders.Search) (_ LongRun, err error) {
	if m.Load != nil {
		if m.Family, err = m.Load(); err != nil {
			return LongRun{}, err
		}
	}
	if r.WaitTurn != nil {
		done := r.WaitTurn()
		defer done()
	}

	run, err := m.Family.ScalableAt(s.SeqLen, s.Batch, s.Chunk)
	if err != nil {
		return LongRun{}, err
	}
	loop, hasSteps := orders.LongRun(run)
	if !hasSteps {
		return LongRun{}, allocator.ErrNoScaling
	}

	search.Passes = longRunPasses
	search.Headroom = longRunHeadroom
	search.Stop = r.Stop
	if search.Settings.Expandable {
		search.Work /= expandableSlowdown
	}
	found := loop.FindCap(search)
	if r.stopped() {
		return LongRun{}, allocator.ErrStopped
	}

	lost := max(0, found.Cap-loop.Peak)
	allowance := lost / 4 * fewOrders / proto.Bytes(min(max(found.Orders, fewOrders), manyOrders))
	return LongRun{Cap: found.Cap, Allowance: allowance, Work: found.Work}, nil
}
