//go:build long

package coordinator

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

// Check runs may find a jump only by luck. Whatever voids them, the next ones must not depend on luck again.
func TestCheckRunsBeginWithTheJumpsThatWereFoundEarlier(t *testing.T) {
	t.Parallel()
	first := toyMatrix{name: "a", axes: "seq_len: [32, 100, 200]", search: "certify: none"}
	other := toyMatrix{name: "b", axes: "seq_len: [40, 125]", search: "certify: none"}
	for name, voidChecks := range map[string]func(*rig, proto.MatrixID){
		"the job grows": func(r *rig, _ proto.MatrixID) {
			r.toy.activations = 16 * proto.MiB
			r.sweepToy(other)
			r.remeasureAll()
		},
		"the sweep is retracted": func(r *rig, id proto.MatrixID) {
			r.retractAll(id)
			r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [32, 125, 200]", search: "certify: none"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newJumpRig(t, toyJump{falls, 83})
			id := r.sweepToy(first)
			if found := r.describeJumps(id); !slices.Equal(found, []string{"83-84 at 1-1"}) {
				t.Fatalf("the first sweep has found %q", found)
			}
			voidChecks(r, id)
			for _, length := range []int{83, 84} {
				if round := r.findCheckRound(facts.Size{SeqLen: length, Batch: 1}); round != 1 {
					t.Errorf("length %d has run in round %d", length, round)
				}
			}
			r.wantTrusted("in the end", lengthsBetween(32, 200, 1))
		})
	}
}

// findCheckRound returns the round of the check run at a size, or 0 if there is none.
func (r *rig) findCheckRound(size facts.Size) int {
	for _, record := range r.replica.View().Records.All() {
		if f := facts.Read(record); f.Size == size && f.Check != nil {
			return f.Check.Round
		}
	}
	return 0
}
