package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// One team has its formula before anything shows the noise. Then another team's test runs show it, for which that
// formula is not fitted again.
func TestAFormulaGetsTheNoiseThatAnotherSweepShows(t *testing.T) {
	t.Parallel()
	const (
		spread     = 40 * proto.MiB
		axes       = "seq_len: 40..44 step 1"
		expandable = `, env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	)
	for name, other := range map[string]Matrix{
		"kind of quota":      {Name: "team-b", Axes: axes, Search: uncheckedSearch, More: "quota: {kind: process}\n"},
		"allocator settings": {Name: "team-b", Axes: axes + expandable, Search: uncheckedSearch},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			r.SweepToy(Matrix{Name: "team-a", Axes: axes, Search: uncertifiedSearch})
			query := r.ToyAnswers().Query(sim.Driver)
			before := r.readCap(query)

			r.Toy.Weights -= spread // so that no run takes more than the first ones
			r.Toy.Noise = func() proto.Bytes { return proto.Bytes(len(r.Toy.Runs)%3) * spread / 2 }
			r.SweepToy(other)

			after := r.readCap(query)
			if got := after.Bytes(40, 1); got < before.Bytes(40, 1)+spread {
				t.Errorf("the formula went from %s to %s", before.Bytes(40, 1), got)
			}
			if !formulaset.IsTrusted(after) || after.Revision <= before.Revision {
				t.Errorf("revision %d is followed by %d, with %+v", before.Revision, after.Revision, after.Reasons)
			}
			query.Revision = before.Revision
			if formulaset.IsTrusted(r.readCap(query)) {
				t.Error("the pin from before the noise is still trusted")
			}
			query.Revision = after.Revision
			if pinned := r.readCap(query); !formulaset.IsTrusted(pinned) {
				t.Errorf("the newest pin has %+v", pinned.Reasons)
			}
		})
	}
}

// readCap returns the first piece of a formula for the cap.
func (r *Rig) readCap(q revision.Query) proto.Coefficients {
	return r.ToyAnswers().Book.Read(q).Set.Target(proto.TargetCap)[0]
}
