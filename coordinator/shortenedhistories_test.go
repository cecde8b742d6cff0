package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// These histories come from the oracle. They are written out, because a seed means another one whenever it gains a
// kind of step.

// surveyUntilAtRest looks at the trusted answers after every command, and not only once the fleet has finished.
func (r *Rig) surveyUntilAtRest(s Sizes) {
	r.AfterCommand = func(registry.Command, registry.View) {
		r.Survey(fmt.Sprint("at raft index ", r.Replica.Index), s)
	}
	r.Settle()
	r.AfterCommand = nil
}

func TestCheckRunsVouchOnlyWhenAllHaveFinished(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	id := r.SubmitToy(Matrix{Name: "a", Axes: "seq_len: [40, 80], batch: [1, 2]", Search: "certify: none"})
	lengths := Sizes{41, 80, 1, []int{1, 2}}
	for r.Step() {
		view := r.Replica.View()
		progress, _ := view.CheckProgress(view.Sweeps[id])
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 41, Batch: 1})
		if progress.Left > 0 && err == nil && a.Trusted {
			t.Fatalf("length 41 is trusted while %d check runs are left", progress.Left)
		}
	}
	r.WantTrusted("after the sweep", lengths)
}

func TestAWiderSweepVouchesOnlyOnceTheModelHasItsRuns(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{PadsToPower, 1})
	r.SweepToy(Matrix{Name: "short", Axes: "seq_len: [48, 64]", Search: "certify: none"})
	r.SubmitToy(Matrix{Name: "long", Axes: "seq_len: [48, 64, 80]"})
	lengths := LengthsBetween(65, 80, 5)
	r.surveyUntilAtRest(lengths)
	r.WantTrusted("after both sweeps", lengths)
}

func TestRemeasureStartsFailedCellsOnlyOnce(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	m := Matrix{Name: "a", Axes: "seq_len: [40, 48]", Search: "certify: none"}
	r.SweepToy(m)
	r.Upgrade(NextDriver)
	r.Toy.Spoil = Crash
	m.Remeasure = true
	r.SweepToy(m)
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [32, 48]", Remeasure: true, Again: true})
	r.Toy.Spoil = nil
	if started := r.StartRemeasure(SubmitRequest{Again: true}); len(started) > 2 {
		t.Fatalf("two matrices get %d sweeps", len(started))
	}
	r.RestLong()
	r.wantAnswers(40, 48)
}

func TestAReportedSizeGoesWithAWrongSweep(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "right", Axes: "seq_len: [40, 80]", Search: "certify: none", More: WithPolicy})
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 73, Batch: 1})
	r.Must(err)
	asked := jobreport.Question{Workload: Workload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: 73, Batch: 1}
	r.Leader.TakeJobReport(jobreport.Report{Question: asked, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}, "team")
	r.RestLong()
	if len(r.Replica.View().ListReportSweeps()) != 1 {
		t.Fatal("the reported size was not measured")
	}
	r.Toy.Weights -= 400 * proto.MiB
	wrong := r.SweepToy(Matrix{Name: "wrong", Axes: "seq_len: [32, 40]", Remeasure: true, Again: true})
	r.Toy.Weights += 400 * proto.MiB
	r.RetractAll(wrong)
	reported := LengthsBetween(73, 73, 1)
	r.Survey("after the retraction", reported)
	r.RestLong()
	r.WantTrusted("at rest", reported)
}

func TestARemeasureLeavesTheCheckRunsOfAnotherTorch(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(2)...)
	m := Matrix{Name: "a", Axes: "seq_len: [40, 80]", Search: "certify: none"}
	r.SweepToy(m)
	r.SignOff(r.GPUs[0])
	r.GPUs[1].Odd.Torch = NewTorch
	r.RestLong()
	r.SweepToy(m)
	r.wantAnswers(40, 80)
	m.Remeasure = true
	r.SweepToy(m)
	r.wantAnswers(40, 80)
}
