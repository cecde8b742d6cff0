package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

func TestMoreCheckRunsReplaceThoseThatCrashed(t *testing.T) {
	t.Parallel()
	const axes = "seq_len: [32, 48, 56]"
	afterStep := facts.Size{SeqLen: 33, Batch: 1}
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen == afterStep.SeqLen {
			Crash(task, result)
		}
	}
	first := r.SweepToy(Matrix{Name: "a", Axes: axes, Search: "certify: none, checks: 4"})
	r.Toy.Spoil = nil

	r.SweepToy(Matrix{Name: "b", Axes: axes, Search: "certify: none, checks: 4"})
	if checked := r.ListCheckedSizes(first); !slices.Contains(checked, afterStep) {
		t.Fatalf("after a sweep with as many check runs, the first has only %v", checked)
	}
	more := r.SweepToy(Matrix{Name: "a", Axes: axes, Search: "certify: none, checks: 12"})
	if checked := r.ListCheckedSizes(more); !slices.Contains(checked, afterStep) {
		t.Errorf("a sweep with more check runs has tried only %v", checked)
	}
	r.WantTrusted("after more check runs", LengthsBetween(32, 56, 1))
}
