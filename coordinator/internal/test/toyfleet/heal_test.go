package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

func TestOneHealIsEnoughInTheMiddleOfASweep(t *testing.T) {
	t.Parallel()
	for _, lostAtRun := range []int{2, 3, 5, 8} {
		r := NewToyRig(t, sim.Driver)
		runs := 0
		r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
			runs++
			if runs != lostAtRun {
				return
			}

			for digest := range r.Memory.Events {
				if own := result.Evidence.Trace; own == nil || own.Digest != digest {
					delete(r.Memory.Events, digest)
				}
			}
			healing, err := r.Leader.Heal(t.Context(), false)
			r.Must(err)
			if len(healing.Cells) == 0 {
				t.Errorf("at run %d, heal finds nothing", lostAtRun)
			}
		}

		id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]", Search: "checks: 4"})
		left, err := r.Leader.Heal(t.Context(), true)
		r.Must(err)
		if runs < lostAtRun || left.Missing > 0 {
			t.Errorf("after a loss at run %d of %d, %d objects are missing", lostAtRun, runs, left.Missing)
		}
		wantStanding(r, id, "are trusted")
	}
}
