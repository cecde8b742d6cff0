//go:build long

package oracle

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// rolloutStories say which sweeps open a rollout, and what its report says of other teams.
var rolloutStories = map[string]func(*testing.T){
	"a job's first sweep opens none": func(t *testing.T) {
		r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
		r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
		id := r.SweepToy(toyfleet.Proteins)
		r.SweepToy(toyfleet.Matrix{Name: "proteins", Axes: "seq_len: [64, 80, 96]"})
		wantOpen(r)
		if report := connect(r).Diff(id); !strings.Contains(report, "Raise all 2 reserves") {
			t.Errorf("its drivers are no longer compared: %s", report)
		}
	},
	"a later sweep of both drivers opens one": func(t *testing.T) {
		r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
		r.SweepToy(toyfleet.Proteins)
		r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
		wantOpen(r, r.SweepToy(toyfleet.Proteins))
	},
	"an unchanged stack opens one only for other amounts": func(t *testing.T) {
		r := toyfleet.NewToyRig(t, sim.Driver)
		again := toyfleet.Proteins
		again.Remeasure = true
		r.SweepToy(toyfleet.Proteins)
		r.Toy.Spoil = toyfleet.Crash
		r.SweepToy(again)
		wantOpen(r)
		r.Toy.Spoil = nil
		r.SweepToy(again)
		r.Toy.Weights += proto.GiB
		wantOpen(r, r.SweepToy(again))
	},
	"a noisy job opens none": func(t *testing.T) {
		r := toyfleet.NewRig(t, toyfleet.NewCardMemory(), sim.Driver)
		r.Noise = 8 * proto.MiB
		r.Sweep("")
		for range 4 {
			r.Submit(true, "")
			r.Settle()
		}
		wantOpen(r)
	},
	"stored sweeps keep their state": func(t *testing.T) {
		r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
		r.Upgrade(toyfleet.NextDriver, r.GPUs[0])
		id := r.SweepToy(toyfleet.Proteins)
		stored := r.Replica.View()
		sweep := *stored.Sweeps[id]
		sweep.OpensOnlyChanges = false // as an old release has stored it
		stored.Sweeps = map[proto.MatrixID]*registry.Sweep{id: &sweep}
		r.Must(r.Replica.Restore(stored))
		r.Settle()
		wantOpen(r, id)
	},
	"a report names the jobs that it has not covered": func(t *testing.T) {
		r := toyfleet.NewToyRig(t, sim.Driver)
		r.SweepToy(toyfleet.Matrix{Name: "nightly", Axes: toyfleet.Proteins.Axes, More: toyfleet.WithPolicy})
		r.SweepToy(toyfleet.Vision)
		r.ChangeAll(func(g *toyfleet.GPU) { g.Driver = toyfleet.NextDriver })
		var rollout proto.MatrixID
		for id, s := range r.Replica.View().Sweeps {
			if s.Rollout != nil && s.Rollout.Verdict != nil {
				rollout = id
			}
		}
		report := connect(r).Diff(rollout)
		if !strings.Contains(report, "Not covered yet: vision.") || strings.Contains(report, "every cap") {
			t.Errorf("before --remeasure, the report is %s", report)
		}
		r.Night()
		report = connect(r).Diff(rollout)
		if strings.Contains(report, "vision") || !strings.Contains(report, "every cap and reserve can stay") {
			t.Errorf("after --remeasure, the report is %s", report)
		}
	},
}

func TestWhichSweepsOpenARollout(t *testing.T) {
	for name, story := range rolloutStories {
		t.Run(name, story)
	}
}

func wantOpen(r *toyfleet.Rig, want ...proto.MatrixID) {
	r.T.Helper()
	open := connect(r).ListOpen()
	isClosed := func(id proto.MatrixID) bool { return open[id] == "" }
	if len(open) != len(want) || slices.ContainsFunc(want, isClosed) {
		r.T.Fatalf("open are %q, want %q", open, want)
	}
}
