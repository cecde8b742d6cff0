package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (r *Rig) countProgress(id proto.MatrixID) proto.RunProgress {
	view := r.Replica.View()
	return plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], r.Now)
}

func (r *Rig) countAnnounced(id proto.MatrixID) int {
	view := r.Replica.View()
	return plan.EstimateRuns(view, view.Sweeps[id], r.Now)
}

func TestSubmitAnnouncesOneRecordingForAllAllocatorSettings(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	const axes = `seq_len: [40, 50, 60], env: [{}, {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	announced := r.countAnnounced(r.SubmitToy(Matrix{Name: "a", Axes: axes, Search: onlyRecordings}))
	r.Settle()
	if announced != len(r.Toy.Runs) {
		t.Errorf("%d runs were announced, and %d made", announced, len(r.Toy.Runs))
	}
}

func TestProgressCountsTheCheckRunsThatASweepRepeats(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	matrix := Matrix{Name: "a", Axes: "seq_len: [40, 56, 64, 80]"}
	r.SweepToy(matrix)
	r.SweepToy(Matrix{Name: "another group", Axes: matrix.Axes, More: "quota: {kind: process}"})
	r.Toy.Runs = nil
	matrix.Remeasure = true
	id := r.SubmitToy(matrix)
	announced := r.countAnnounced(id)
	r.Step()
	if runs := r.countProgress(id); runs.Done+runs.Left != announced {
		t.Errorf("%d runs were announced, and the progress is %+v", announced, runs)
	}
	r.Settle()
	if runs := r.countProgress(id); runs.Done != len(r.Toy.Runs) || runs.Left != 0 {
		t.Errorf("%d runs were made, and the progress is %+v", len(r.Toy.Runs), runs)
	}
}
