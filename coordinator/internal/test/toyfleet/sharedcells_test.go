package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
)

// lastRollout returns the newest comparison of a matrix.
func (r *Rig) lastRollout(name string) rollout.Comparison {
	r.T.Helper()
	for _, c := range slices.Backward(r.rollouts()) {
		if r.Replica.View().Sweeps[c.After].Name == name {
			return c
		}
	}
	r.T.Fatalf("%s has no report", name)
	return rollout.Comparison{}
}

// wantRaised fails unless a matrix's newest report shows a higher boundary at exactly these lengths.
func (r *Rig) wantRaised(name string, lengths ...int) {
	r.T.Helper()
	view := r.Replica.View()
	c := r.lastRollout(name)
	before := view.Sweeps[c.Before]
	after := view.Sweeps[c.After]
	var raised []int
	for _, id := range after.Cells {
		now := view.RecordOf(after, id)
		if slices.Contains(before.Cells, id) && now.LeastNeed() > view.RecordOf(before, id).LeastNeed() {
			raised = append(raised, now.Cell.SeqLen)
		}
	}
	if !slices.Equal(raised, lengths) {
		r.T.Errorf("from %s to %s the lengths %v rise, want %v", c.Before, c.After, raised, lengths)
	}
}

func TestARetractedSweepOfSharedCellsIsLeftOut(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Proteins)
	r.RetractAll(r.SweepToy(Matrix{Name: "mixup", Axes: "seq_len: [40, 64]", Remeasure: true}))
	r.RestLong()
	r.GrowAndShow(32)
	r.WantBehind("has grown", "proteins", "short")
	r.Night()
	r.wantRaised("proteins", 64, 80)
	r.Upgrade(NextDriver)
	r.WantBehind("", "proteins", "short")
}

func TestEachReportHasTheSizesThatItShares(t *testing.T) {
	for name, policy := range map[string]string{"by command": "", "by a policy": WithPolicy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			r.SweepToy(Matrix{Name: "inside", Axes: "seq_len: [80]"})
			r.SweepToy(Matrix{Name: "proteins", Axes: Proteins.Axes, More: policy})
			r.SweepToy(Matrix{Name: "twin", Axes: Proteins.Axes})
			r.SweepToy(Matrix{Name: "shifted", Axes: "seq_len: [48, 64]"})
			r.GrowAndShow(32)
			r.Night()
			r.wantRaised("inside", 80)
			r.wantRaised("proteins", 64, 80)
			r.wantRaised("twin", 64, 80)
			r.wantRaised("shifted", 48, 64)
			r.WantQuietNight()
			for _, record := range r.Replica.View().Records.All() {
				if len(record.Sweeps) > 0 && len(record.Earlier) > 1 {
					t.Errorf("%s was measured again %d times", record.Cell, len(record.Earlier))
				}
			}
		})
	}
}

func TestAReportHasTheSizesThatOthersHaveMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "wide", Axes: "seq_len: [64, 72, 80]", Search: "checks: 0"})
	r.Toy.Weights += 1000 * proto.MiB
	r.SweepToy(Matrix{Name: "narrow", Axes: "seq_len: [64, 72]", Search: "checks: 0", Remeasure: true})
	r.RestLong()
	r.Toy.Runs = nil
	r.Night()
	r.wantRaised("wide", 64, 72, 80)
	const anchor = 72
	r.wantLengthsRun(anchor, 80, 80, 80)
}

func TestAMatrixWithinAnotherGetsItsReportOnANewDriver(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Proteins)
	r.SweepToy(Matrix{Name: "inside", Axes: "seq_len: [80]"})
	r.Upgrade(NextDriver)
	r.Night()
	if c := r.lastRollout("inside"); c.To.Driver != NextDriver {
		t.Errorf("its report is %+v", c)
	}
	r.WantQuietNight()
}
