package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// leaveNothingToReplay makes the job save no trace, and reserve twice as much without a cap.
func leaveNothingToReplay(r *Rig) {
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		result.Evidence.Trace = nil
		if task.Kind == proto.TaskRecord {
			meters := &result.Evidence.Meters
			meters.ProcessPeak = new(*meters.ProcessPeak + *meters.PeakReserved)
			meters.PeakReserved = new(*meters.PeakReserved * 2)
		}
	}
}

func TestABisectionRunsTheCapThatIsHandedOut(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	leaveNothingToReplay(r)
	id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "strategy: bisect, checks: 4"})
	size := facts.Size{SeqLen: 48, Batch: 1}
	quota, err := r.ToyAnswers().Quota(sim.Driver, size)
	r.Must(err)
	hasCap := func(run *Run) bool { return run.Cell.SeqLen == size.SeqLen && run.Quota == quota.Quota }
	if !quota.Trusted || !slices.ContainsFunc(r.Toy.Runs, hasCap) {
		t.Errorf("the cap %s has not run, or is not trusted: %v", quota.Quota, quota.Reasons)
	}
	if ofFormula := listWarningsOf(r, size)[1]; !ofFormula.Doubts().Has(warning.BandsUnknown) {
		t.Errorf("the formula has %q", ofFormula.Messages())
	}
	wantStanding(r, id, "only a few caps")

	r.Toy.Spoil = nil
	id = r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "checks: 4", Remeasure: true, Again: true})
	wantTrust(r, size)
	wantStanding(r, id, "are trusted")
}
