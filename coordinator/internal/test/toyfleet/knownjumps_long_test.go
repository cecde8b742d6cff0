//go:build long

package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

// Check runs may find a jump only by luck. Whatever voids them, the next ones must not depend on luck again.
func TestCheckRunsBeginWithTheJumpsThatWereFoundEarlier(t *testing.T) {
	t.Parallel()
	first := Matrix{Name: "a", Axes: "seq_len: [32, 100, 200]", Search: "certify: none"}
	other := Matrix{Name: "b", Axes: "seq_len: [40, 125]", Search: "certify: none"}
	for name, voidChecks := range map[string]func(*Rig, proto.MatrixID){
		"the job grows": func(r *Rig, _ proto.MatrixID) {
			r.Toy.Activations = 16 * proto.MiB
			r.SweepToy(other)
			r.remeasureAll()
		},
		"the sweep is retracted": func(r *Rig, id proto.MatrixID) {
			r.RetractAll(id)
			r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [32, 125, 200]", Search: "certify: none"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewJumpRig(t, Jump{Falls, 83})
			id := r.SweepToy(first)
			if found := r.DescribeJumps(id); !slices.Equal(found, []string{"83-84 at 1-1"}) {
				t.Fatalf("the first sweep has found %q", found)
			}
			voidChecks(r, id)
			for _, length := range []int{83, 84} {
				if round := r.findCheckRound(facts.Size{SeqLen: length, Batch: 1}); round != 1 {
					t.Errorf("length %d has run in round %d", length, round)
				}
			}
			r.WantTrusted("in the end", LengthsBetween(32, 200, 1))
		})
	}
}

// findCheckRound returns the round of the check run at a size, or 0 if there is none.
func (r *Rig) findCheckRound(size facts.Size) int {
	for _, record := range r.Replica.View().Records.All() {
		if f := facts.Read(record); f.Size == size && f.Check != nil {
			return f.Check.Round
		}
	}
	return 0
}
