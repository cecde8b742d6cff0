package coordinator

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
)

func (r *rig) recommend(q quota.Question) quota.Recommendation {
	r.t.Helper()
	a, err := r.fullAdviser().Recommend(q)
	r.must(err)
	return a
}

// remeasureOutdated does what fleetctl matrix submit --remeasure does without a file.
func (r *rig) remeasureOutdated() {
	r.t.Helper()
	r.startRemeasure(SubmitRequest{})
	r.settle()
}

// Under release 0.6.0, the runs of a command, or of ESMFold with a variable of its own, showed no baseline.
func TestResultsWithoutABaselineDoNotHideAFirmwareUpdate(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	for _, g := range r.gpus {
		g.noBaseline = true
	}
	r.sweepMatrix("old", "seq_len: [80, 96], driver: installed, env: [{OMP_NUM_THREADS: '4'}]")
	for _, g := range r.gpus {
		g.noBaseline = false
	}
	r.sweep("")
	q := questionAbout(96)
	q.Env = map[string]string{"OMP_NUM_THREADS": "4"}
	need := r.recommend(q).Card + firmware
	wantEnoughOrWarned := func(when string) {
		t.Helper()
		if a := r.recommend(q); a.Card < need && warningsOf(a) == "" {
			t.Errorf("%s the reserve is %s without a warning, and the job needs %s", when, a.Card.InMiB(), need.InMiB())
		}
	}

	updateFirmware(r.gpus...)
	r.settle()
	wantEnoughOrWarned("after the update")
	r.check()
	wantEnoughOrWarned("after a check of all GPUs")
	r.remeasureOutdated()
	if a := r.recommend(q); a.Card != need || warningsOf(a) != "" {
		t.Errorf("after --remeasure the reserve is %s, want %s; warnings: %q", a.Card, need, warningsOf(a))
	}
}

// A new node with newer firmware goes straight into production, so its agent never finds the GPU idle.
func TestAGPUThatWasNeverMeasuredIsNamed(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep(withPolicy)
	g := r.add(sim.Driver)
	g.Odd.Context = firmware
	g.noBaseline = true
	g.busy = true
	r.settle()
	if warnings := warningsOf(r.quotaOf(64)); !strings.Contains(warnings, g.info().Host) {
		t.Errorf("the warnings do not name %s: %q", g.info().Host, warnings)
	}
}

// Two of three nodes get new firmware, and a new torch for their agents. The job's container keeps its torch.
func TestNamingATorchHidesNoFirmwareUpdate(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	q := questionAbout(64)
	q.Torch = r.gpus[0].Torch()
	need := r.recommend(q).Card + firmware
	for _, g := range r.gpus[1:] {
		g.Odd.Context = firmware
		g.Odd.Torch = newTorch
	}
	r.settle()
	r.check()
	a := r.recommend(q)
	if a.Card < need && !strings.Contains(warningsOf(a), r.gpus[1].info().Host) {
		t.Errorf("the reserve is %s, two GPUs need %s, and the warnings are %q", a.Card, need, warningsOf(a))
	}
}
