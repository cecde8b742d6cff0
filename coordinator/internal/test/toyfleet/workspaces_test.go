package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestASizeThatDidWithoutWorkspacesGetsRoomForThemOnce(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Convolutions = Convolutions{Network: UNet, Seed: 9}
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) { // no two real traces have the same digest
		if ref := result.Evidence.Trace; ref != nil {
			events := r.Memory.Events[ref.Digest]
			ref.Digest = trace.DigestOf([]byte(task.ID))
			r.Memory.Events[ref.Digest] = events
		}
	}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [200], batch: 4"})

	a := r.measure(toyQuestion(256, 4)) // which records each of its runs
	margins := sizing.Margins(a.Margins)
	if margins.Total(sizing.Workspaces) == 0 || margins.Total(sizing.OtherRuns) > 0 {
		t.Errorf("it has the margins %s", margins)
	}

	for _, record := range r.Replica.View().Records.All() {
		if recorded := record.Prediction.Boundary.Boundary; record.Cell.SeqLen == 256 && a.Quota < recorded {
			t.Errorf("the quota is %s, and the recording needs %s", a.Quota, recorded)
		}
	}
}
