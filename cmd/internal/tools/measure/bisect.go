package measure

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// maxBisections narrows a range of 8 GiB down to one step.
const maxBisections = 12

// bisectBoundary searches between the bounds of a recording that cannot be replayed, with
// real runs, and bases the cap on the lowest quota that passed.
func (m *Measurement) bisectBoundary(ctx context.Context) error {
	c, first := m.Certified, &m.Needs[0]
	bounds := first.Result.Bounds
	// Neither end has been run yet, so the search begins one step outside both.
	failed, passed := max(0, bounds.AtLeast-2*proto.DefaultStep), *bounds.AtMost+proto.DefaultStep
	var sawFailure, sawPass bool
	for runs := 0; passed-failed > proto.DefaultStep && runs < maxBisections; runs++ {
		t, err := m.try(ctx, ((failed + passed) / 2).RoundDown(proto.DefaultStep))
		switch {
		case err != nil:
			return err
		case t.Outcome == Passed:
			passed, sawPass = t.Quota, true
		case t.Outcome.LackedMemory():
			failed, sawFailure = t.Quota, true
		default:
			c.Why = "the job " + t.String()
			return nil
		}
	}
	if !sawPass {
		c.Why = "the job ran out of memory under every cap that the search tried"
		return nil
	}
	if c.Holds = sawFailure && passed-failed == proto.DefaultStep; !c.Holds {
		c.Why = fmt.Sprintf("the search found no exact boundary: the job passed under %s, and may need less", passed)
	}
	m.addNotes("no known allocator rule explains the recording, so real runs searched for the boundary; a cap above it may still fail, so use the one that was tried")
	bounds.AtLeast, bounds.AtMost, bounds.Reason = failed+proto.DefaultStep, &passed, "found by real runs"
	if first.Result.Spread == nil { // otherwise the cap covers other orders too
		first.recorded.Boundary = proto.Boundary{Boundary: passed}
	}
	first.recommend()
	return nil
}
