package coordinator

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
)

// lastRollout returns the newest comparison of a matrix.
func (r *rig) lastRollout(name string) rollout.Comparison {
	r.t.Helper()
	for _, c := range slices.Backward(r.rollouts()) {
		if r.replica.View().Sweeps[c.After].Name == name {
			return c
		}
	}
	r.t.Fatalf("%s has no report", name)
	return rollout.Comparison{}
}

// wantRaised fails unless a matrix's newest report shows a higher boundary at exactly these lengths.
func (r *rig) wantRaised(name string, lengths ...int) {
	r.t.Helper()
	view := r.replica.View()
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
		r.t.Errorf("from %s to %s the lengths %v rise, want %v", c.Before, c.After, raised, lengths)
	}
}

func TestARetractedSweepOfSharedCellsIsLeftOut(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.retractAll(r.sweepToy(toyMatrix{name: "mixup", axes: "seq_len: [40, 64]", remeasure: true}))
	r.restLong()
	r.growAndShow(32)
	r.wantBehind("has grown", "proteins", "short")
	r.night()
	r.wantRaised("proteins", 64, 80)
	r.upgrade(nextDriver)
	r.wantBehind("", "proteins", "short")
}

func TestEachReportHasTheSizesThatItShares(t *testing.T) {
	for name, policy := range map[string]string{"by command": "", "by a policy": withPolicy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newToyRig(t, sim.Driver)
			r.sweepToy(toyMatrix{name: "inside", axes: "seq_len: [80]"})
			r.sweepToy(toyMatrix{name: "proteins", axes: proteins.axes, more: policy})
			r.sweepToy(toyMatrix{name: "twin", axes: proteins.axes})
			r.sweepToy(toyMatrix{name: "shifted", axes: "seq_len: [48, 64]"})
			r.growAndShow(32)
			r.night()
			r.wantRaised("inside", 80)
			r.wantRaised("proteins", 64, 80)
			r.wantRaised("twin", 64, 80)
			r.wantRaised("shifted", 48, 64)
			r.wantQuietNight()
			for _, record := range r.replica.View().Records.All() {
				if len(record.Sweeps) > 0 && len(record.Earlier) > 1 {
					t.Errorf("%s was measured again %d times", record.Cell, len(record.Earlier))
				}
			}
		})
	}
}

func TestAReportHasTheSizesThatOthersHaveMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "wide", axes: "seq_len: [64, 72, 80]", search: "checks: 0"})
	r.toy.weights += 1000 * proto.MiB
	r.sweepToy(toyMatrix{name: "narrow", axes: "seq_len: [64, 72]", search: "checks: 0", remeasure: true})
	r.restLong()
	r.toy.runs = nil
	r.night()
	r.wantRaised("wide", 64, 72, 80)
	const anchor = 72
	r.wantLengthsRun(anchor, 80, 80, 80)
}

func TestAMatrixWithinAnotherGetsItsReportOnANewDriver(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.sweepToy(toyMatrix{name: "inside", axes: "seq_len: [80]"})
	r.upgrade(nextDriver)
	r.night()
	if c := r.lastRollout("inside"); c.To.Driver != nextDriver {
		t.Errorf("its report is %+v", c)
	}
	r.wantQuietNight()
}
