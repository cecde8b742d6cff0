package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// These are histories that have gone wrong, or nearly. Like the oracle, they judge by what the job needs now.

// remeasureAll does what the warning about results that are out of date says.
func (r *Rig) remeasureAll() {
	r.T.Helper()
	for isLast := false; !isLast; {
		request := coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true}
		reply, err := r.Leader.Submit(r.T.Context(), request)
		r.Must(err)
		isLast = reply.Last
	}
	r.RestLong()
}

func TestARetractedSweepTakesItsCheckRunsAlong(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	m := Matrix{Name: "a", Axes: "seq_len: [64, 80, 96]"}
	all := LengthsBetween(64, 96, 1)
	wrong := r.SweepToy(m)
	r.Toy.Weights = 5000 * proto.MiB
	r.RetractAll(wrong)
	r.Survey("after the retraction", all)
	m.Again = true
	r.SweepToy(m)
	r.WantTrusted("after --again", all)
	r.RemoveSweep(wrong)
	r.WantTrusted("after the removal", all)
}

func TestTakingBackAWrongRemeasure(t *testing.T) {
	t.Parallel()
	for _, removes := range []bool{false, true} {
		t.Run(fmt.Sprint("removed ", removes), func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			r.Toy.Weights = 5000 * proto.MiB
			m := Matrix{Name: "a", Axes: "seq_len: [64, 96, 128]"}
			all := LengthsBetween(64, 128, 1)
			r.SweepToy(m)
			r.Toy.Weights = 600 * proto.MiB
			m.Remeasure = true
			wrong := r.SweepToy(m)
			r.Toy.Weights = 5000 * proto.MiB
			if removes {
				_, err := r.Leader.Retract(t.Context(), coordinator.RetractRequest{Sweep: wrong, Remove: true})
				r.Must(err)
			} else {
				r.RetractAll(wrong)
			}
			r.Survey("at once", all)
			r.RestLong()
			r.WantTrusted("at rest", all)
		})
	}
}

func TestARepeatDoesNotKeepARemovedRemeasureInForce(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Weights = 5000 * proto.MiB
	m := Matrix{Name: "a", Axes: "seq_len: [64, 96]"}
	right := r.SweepToy(m)
	request := coordinator.RepeatRequest{Of: right, Cells: r.Replica.View().Sweeps[right].Cells, Repeats: 2}
	_, err := r.Leader.Repeat(t.Context(), request)
	r.Must(err)
	r.Settle()
	r.Toy.Weights = 600 * proto.MiB
	m.Remeasure = true
	m.Again = true
	wrong := r.SweepToy(m)
	r.Toy.Weights = 5000 * proto.MiB
	r.RemoveSweep(wrong)
	r.WantTrusted("after the removal", LengthsBetween(64, 96, 1))
}

func TestAnotherTeamsSweepShowsThatTheJobHasGrown(t *testing.T) {
	t.Parallel()
	for _, axes := range []string{
		"seq_len: [32, 48]",
		"seq_len: [70, 90]",
		`seq_len: [64, 96], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`,
	} {
		t.Run(axes, func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			all := LengthsBetween(64, 96, 1)
			r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 80, 96]"})
			r.Toy.Weights = 5000 * proto.MiB
			r.SweepToy(Matrix{Name: "b", Axes: axes})
			r.Survey("after the other sweep", all)
			r.remeasureAll()
			r.WantTrusted("after --remeasure", all)
		})
	}
}

func TestTheFirstRunOfARemeasureShowsThatTheJobHasGrown(t *testing.T) {
	t.Parallel()
	for _, rounds := range []int{1, 3, 9} {
		t.Run(fmt.Sprint(rounds, " runs"), func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			m := Matrix{Name: "a", Axes: "seq_len: [64, 72, 80, 88]"}
			all := LengthsBetween(64, 88, 1)
			r.SweepToy(m)
			r.Toy.Weights = 5000 * proto.MiB
			m.Remeasure = true
			id := r.SubmitToy(m)
			for runs := len(r.Toy.Runs) + rounds; len(r.Toy.Runs) < runs; {
				r.Step()
			}
			r.Survey("during the sweep", all)
			_, err := r.Leader.Cancel(t.Context(), id)
			r.Must(err)
			r.RestLong()
			r.Survey("after it was cancelled", all)
			r.remeasureAll()
			r.WantTrusted("after --remeasure", all)
		})
	}
}

func TestGrowthOutlastsARollback(t *testing.T) {
	t.Parallel()
	for name, upgrade := range map[string]func(*GPU){
		"driver": func(g *GPU) { g.Driver = NextDriver },
		"torch":  func(g *GPU) { g.Odd.Torch = NewTorch },
	} {
		t.Run(name, func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			m := Matrix{Name: "a", Axes: "seq_len: [64, 96]"}
			all := LengthsBetween(64, 96, 1)
			r.SweepToy(m)
			before := r.GPUs[0].Config
			upgrade(r.GPUs[0])
			r.RestLong()
			r.SweepToy(m)
			r.WantTrusted("after the upgrade", all)
			r.Toy.Weights = 2000 * proto.MiB
			m.Remeasure = true
			r.SweepToy(m)
			r.WantTrusted("after --remeasure with the file", all)
			r.GPUs[0].Config = before
			r.RestLong()
			r.Survey("after the rollback", all)
			r.remeasureAll()
			r.WantTrusted("after --remeasure", all)
		})
	}
}

func TestAQuotaWithoutADriverCoversTheGPUsOfToday(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128]"})
	r.GPUs[0].Driver = NextDriver
	r.GPUs[0].ContextOffset = 400 * proto.MiB
	r.RestLong()
	size := facts.Size{SeqLen: 128, Batch: 1}
	unnamed, err := r.ToyAnswers().Quota("", size)
	r.Must(err)
	all, err := r.ToyAnswers().Quota(answer.AllDrivers, size)
	r.Must(err)
	if unnamed.Trusted || unnamed.Reserve != all.Reserve {
		t.Errorf("without a driver, the reserve is %s (trusted: %v), and for all drivers %s",
			unnamed.Reserve.InMiB(), unnamed.Trusted, all.Reserve.InMiB())
	}
}

func TestOverlappingSweepsAllGetCheckRuns(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver, sim.Driver)
	all := Sizes{64, 128, 7, []int{1, 2, 4}}
	r.SubmitToy(Matrix{Name: "wide", Axes: "seq_len: [64, 96, 128], batch: [1, 4]", More: WithPolicy})
	r.Step()
	r.SubmitToy(Matrix{Name: "narrow", Axes: "seq_len: [32, 48]", More: WithPolicy})
	r.RestLong()
	r.WantTrusted("after both submissions", all)
	for _, g := range r.GPUs {
		g.Driver = NextDriver
	}
	r.RestLong()
	r.WantTrusted("after a driver upgrade", all)
}

func TestAJobWithAStepInItsMemoryStaysTrusted(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Hump = 500 * proto.MiB
	m := Matrix{Name: "a", Axes: "seq_len: [24, 32, 48, 64]"}
	r.SweepToy(m)
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [28, 56]"})
	m.Remeasure = true
	r.SweepToy(m)
	r.WantTrusted("after three sweeps", LengthsBetween(24, 64, 1))
	if increases := r.Replica.View().Inventory.Increases; len(increases) > 0 {
		t.Errorf("the job has the increases %+v", increases)
	}
}

func TestNoisyTeamsDoNotOutdateEachOther(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(31)) * MostNoise / 30 }
	teams := []Matrix{{Name: "a", Axes: "seq_len: [64, 68, 72, 76]"}, {Name: "b", Axes: "seq_len: [80, 84, 88, 92]"}}
	for round := range 6 {
		m := teams[round%2]
		m.Remeasure = round > 1
		r.SweepToy(m)
		if outdated := r.Outdated(); len(outdated) > 0 {
			t.Fatalf("after sweep %d, these are out of date: %v", round+1, outdated)
		}
	}
}
