package toyfleet

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

func (r *Rig) recommend(q answer.Question) answer.Recommendation {
	r.T.Helper()
	a, err := r.FullAdviser().Recommend(q)
	r.Must(err)
	return a
}

// remeasureOutdated does what fleetctl matrix submit --remeasure does without a file.
func (r *Rig) remeasureOutdated() {
	r.T.Helper()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.Settle()
}

// Under release 0.6.0, the runs of a command, or of ESMFold with a variable of its own, showed no baseline.
func TestResultsWithoutABaselineDoNotHideAFirmwareUpdate(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	for _, g := range r.GPUs {
		g.NoBaseline = true
	}
	r.SweepMatrix("old", "seq_len: [80, 96], driver: installed, env: [{OMP_NUM_THREADS: '4'}]")
	for _, g := range r.GPUs {
		g.NoBaseline = false
	}
	r.Sweep("")
	q := QuestionAbout(96)
	q.Env = map[string]string{"OMP_NUM_THREADS": "4"}
	need := r.recommend(q).Reserve + Firmware
	wantEnoughOrWarned := func(when string) {
		t.Helper()
		if a := r.recommend(q); a.Reserve < need && warningsOf(a) == "" {
			t.Errorf("%s the reserve is %s without a warning, and the job needs %s",
				when, a.Reserve.InMiB(), need.InMiB())
		}
	}

	updateFirmware(r.GPUs...)
	r.Settle()
	wantEnoughOrWarned("after the update")
	r.check()
	wantEnoughOrWarned("after a check of all GPUs")
	r.remeasureOutdated()
	if a := r.recommend(q); a.Reserve != need || warningsOf(a) != "" {
		t.Errorf("after --remeasure the reserve is %s, want %s; warnings: %q", a.Reserve, need, warningsOf(a))
	}
}

// A new node with newer firmware goes straight into production, so its agent never finds the GPU idle.
func TestAGPUThatWasNeverMeasuredIsNamed(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep(WithPolicy)
	g := r.Add(sim.Driver)
	g.Odd.Context = Firmware
	g.NoBaseline = true
	g.Busy = true
	r.Settle()
	if warnings := warningsOf(r.QuotaOf(64)); !strings.Contains(warnings, g.Info().Host) {
		t.Errorf("the warnings do not name %s: %q", g.Info().Host, warnings)
	}
}

// Two of three nodes get new firmware, and a new torch for their agents. The job's container keeps its torch.
func TestNamingATorchHidesNoFirmwareUpdate(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	q := QuestionAbout(64)
	q.Torch = r.GPUs[0].Torch()
	need := r.recommend(q).Reserve + Firmware
	for _, g := range r.GPUs[1:] {
		g.Odd.Context = Firmware
		g.Odd.Torch = NewTorch
	}
	r.Settle()
	r.check()
	a := r.recommend(q)
	if a.Reserve < need && !strings.Contains(warningsOf(a), r.GPUs[1].Info().Host) {
		t.Errorf("the reserve is %s, two GPUs need %s, and the warnings are %q", a.Reserve, need, warningsOf(a))
	}
}
