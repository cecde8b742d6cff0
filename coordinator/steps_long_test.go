//go:build long

package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestLeaderLostAtEveryStep: the coordinator that leads ends at each step of a
// cell. The next one goes on from there, and every cell settles as it would have.
//
// Fault: the leader, at any step of a cell: submitted, planned, published, taken in, replayed,
// settled, fitted, each before and after its entry is committed. Then: the next one goes on from
// the registry; what the old one still sends is refused or changes nothing.
func TestLeaderLostAtEveryStep(t *testing.T) {
	f := newFleet(t)
	f.queue = newNATS(f.ctx, t)
	o := newTrio(f)
	f.agents(2, f.honest)
	steps := []string{"published, before", "published, after"}
	for _, step := range []string{"submitted", "planned", "taken in", "replayed", "settled", "fitted"} {
		steps = append(steps, step+", before it is committed", step+", committed")
	}
	for i, step := range steps {
		o.deaths.arm(step)
		id := o.submits(fmt.Sprintf("[%d, %d, %d]", 100+10*i, 102+10*i, 104+10*i))
		if o.ended == i { // else it was gone before the client had its answer
			select {
			case id := <-o.deaths.fired:
				o.again(id)
			case <-f.ctx.Done():
				t.Fatalf("no leader came to %q", step)
			}
		}
		v := await(f.ctx, t, o.members["a"].Node, func(v registry.View) bool {
			r, ok := v.Report(id)
			return ok && r.State == registry.SweepSettled && len(r.Coefficients) > 0
		})
		r, _ := v.Report(id)
		f.check(r)
		if r.Counts.Settled() != 3 || r.Counts.Failed != 0 {
			t.Errorf("%s: %+v", step, r.Counts)
		}
		t.Logf("the leader ended %s: entry %d", step, v.AppliedIndex)
	}
	if o.deaths.arm(""); len(o.deaths.fired) > 0 {
		t.Error("a leader ended that nobody waited for")
	}
	o.agree()
}
