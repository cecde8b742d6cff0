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

func TestAComparisonOfForksIsNotStored(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Fork = &proto.ForkComparison{Group: "a"} }
	results := 0
	r.AfterCommand = func(command registry.Command, _ registry.View) {
		if command.TakeResult == nil {
			return
		}
		results++
		if comparison := command.TakeResult.Result.Evidence.Fork; comparison != nil {
			t.Errorf("the log has %+v, which the last release cannot apply", comparison)
		}
	}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 50]", Search: onlyRecordings})
	if results == 0 {
		t.Error("no result was stored")
	}
}

func TestEveryRunIsCountedInItsSweep(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	const reason = "its command is not plain Python"
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Kind == proto.TaskRecord && task.Cell.SeqLen == 80 {
			result.Evidence.Runs = 3
			result.Evidence.FreshBecause = reason
		}
	}
	countMade := func(id proto.MatrixID) proto.RunCount {
		view := r.Replica.View()
		return plan.CountRunsMade(new(registry.Tally), view, view.Sweeps[id])
	}
	first := r.SubmitToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 64, 80]"})
	r.Settle()
	before := countMade(first)
	if before.Cells+before.OtherSizes != len(r.Toy.Runs) || before.OtherSizes == 0 || before.Repeats != 2 {
		t.Errorf("%d tasks and two repeats count as %+v", len(r.Toy.Runs), before)
	}
	if report, _ := r.Replica.View().Report(first); report.FreshBecause != reason {
		t.Errorf("the runs were fresh because %q", report.FreshBecause)
	}
	second := r.SubmitToy(matrixOfLength(r.findNewLength(42)))
	r.Settle()
	want := proto.RunCount{Cells: 1, Anchors: 1, Repeats: 2}
	if made := countMade(second); made != want || r.countProgress(second).Done != want.Total() {
		t.Errorf("the next sweep counts %+v and %+v, want %+v", made, r.countProgress(second), want)
	}
	if after := countMade(first); after != before {
		t.Errorf("the first sweep's runs have changed from %+v to %+v", before, after)
	}
}
