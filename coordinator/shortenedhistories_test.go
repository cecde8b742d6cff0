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
func (r *rig) surveyUntilAtRest(s sizes) {
	r.afterCommand = func(registry.Command, registry.View) {
		r.survey(fmt.Sprint("at raft index ", r.replica.Index), s)
	}
	r.settle()
	r.afterCommand = nil
}

func TestCheckRunsVouchOnlyWhenAllHaveFinished(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	id := r.submitToy(toyMatrix{name: "a", axes: "seq_len: [40, 80], batch: [1, 2]", search: "certify: none"})
	lengths := sizes{41, 80, 1, []int{1, 2}}
	for r.step() {
		view := r.replica.View()
		progress, _ := view.CheckProgress(view.Sweeps[id])
		a, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: 41, Batch: 1})
		if progress.Left > 0 && err == nil && a.Trusted {
			t.Fatalf("length 41 is trusted while %d check runs are left", progress.Left)
		}
	}
	r.wantTrusted("after the sweep", lengths)
}

func TestAWiderSweepVouchesOnlyOnceTheModelHasItsRuns(t *testing.T) {
	t.Parallel()
	r := newJumpRig(t, toyJump{padsToPower, 1})
	r.sweepToy(toyMatrix{name: "short", axes: "seq_len: [48, 64]", search: "certify: none"})
	r.submitToy(toyMatrix{name: "long", axes: "seq_len: [48, 64, 80]"})
	lengths := lengthsBetween(65, 80, 5)
	r.surveyUntilAtRest(lengths)
	r.wantTrusted("after both sweeps", lengths)
}

func TestRemeasureStartsFailedCellsOnlyOnce(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	m := toyMatrix{name: "a", axes: "seq_len: [40, 48]", search: "certify: none"}
	r.sweepToy(m)
	r.upgrade(nextDriver)
	r.toy.spoil = crash
	m.remeasure = true
	r.sweepToy(m)
	r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [32, 48]", remeasure: true, again: true})
	r.toy.spoil = nil
	if started := r.startRemeasure(SubmitRequest{Again: true}); len(started) > 2 {
		t.Fatalf("two matrices get %d sweeps", len(started))
	}
	r.restLong()
	r.wantAnswers(40, 48)
}

func TestAReportedSizeGoesWithAWrongSweep(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "right", axes: "seq_len: [40, 80]", search: "certify: none", more: withPolicy})
	a, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: 73, Batch: 1})
	r.must(err)
	asked := jobreport.Question{Workload: toyWorkload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: 73, Batch: 1}
	r.c.TakeJobReport(jobreport.Report{Question: asked, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}, "team")
	r.restLong()
	if len(r.replica.View().ListReportSweeps()) != 1 {
		t.Fatal("the reported size was not measured")
	}
	r.toy.weights -= 400 * proto.MiB
	wrong := r.sweepToy(toyMatrix{name: "wrong", axes: "seq_len: [32, 40]", remeasure: true, again: true})
	r.toy.weights += 400 * proto.MiB
	r.retractAll(wrong)
	reported := lengthsBetween(73, 73, 1)
	r.survey("after the retraction", reported)
	r.restLong()
	r.wantTrusted("at rest", reported)
}

func TestARemeasureLeavesTheCheckRunsOfAnotherTorch(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sameDriver(2)...)
	m := toyMatrix{name: "a", axes: "seq_len: [40, 80]", search: "certify: none"}
	r.sweepToy(m)
	r.signOff(r.gpus[0])
	r.gpus[1].Odd.Torch = newTorch
	r.restLong()
	r.sweepToy(m)
	r.wantAnswers(40, 80)
	m.remeasure = true
	r.sweepToy(m)
	r.wantAnswers(40, 80)
}
