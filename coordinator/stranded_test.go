package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// isWaiting reports whether a sweep has cells or check runs left.
func (r *rig) isWaiting(id proto.MatrixID) bool {
	view := r.replica.View()
	checks, _ := view.CheckProgress(view.Sweeps[id])
	return checks.Left > 0 || new(registry.Tally).Summary(view, view.Sweeps[id]).State == registry.SweepRunning
}

func TestCellsStopWaitingForADriverThatIsGoneAndRunIfItReturns(t *testing.T) {
	// The first sweep is cut off before any run, between its cells, and during its check runs.
	for _, steps := range []int{0, 2, 7} {
		t.Run(fmt.Sprint("after ", steps, " steps"), func(t *testing.T) {
			r := newToyRig(t, sim.Driver)
			r.settle()
			id := r.submitToy(proteins)
			for range steps {
				r.step()
			}
			if !r.isWaiting(id) {
				t.Fatal("the sweep has finished too early for this test")
			}
			r.elect()
			r.upgrade(nextDriver)
			if r.isWaiting(id) || len(r.tasks) > 0 {
				t.Fatalf("the sweep still waits, with %d tasks", len(r.tasks))
			}
			r.wantBehind(nextDriver, "proteins")
			r.elect()
			r.upgrade(sim.Driver)
			r.wantAnswers(64, 80)
			r.wantBehind("")
		})
	}
}

func TestCellsWaitForAnOfflineGPUUntilItIsForgotten(t *testing.T) {
	r := newToyRig(t, sim.Driver, nextDriver)
	r.settle()
	id := r.submitToy(proteins)
	away := r.gpus[0]
	r.signOff(away)
	r.restLong()
	if !r.isWaiting(id) {
		t.Fatal("the sweep does not wait for the offline GPU")
	}
	r.gpus = r.gpus[1:]
	r.signedOff = nil
	_, err := r.c.Forget(t.Context(), []proto.AgentID{away.id})
	r.must(err)
	r.settle()
	if r.isWaiting(id) {
		t.Error("the sweep waits for a GPU that was forgotten")
	}
}

func TestCellsWaitForAFutureDriver(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: ahead\nworkload: {name: %q}\n"+
		"axes: {seq_len: [64, 80], driver: %s}\n", toyWorkload, nextDriver)
	reply, err := r.c.Submit(t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.must(err)
	r.restLong()
	if !r.isWaiting(reply.Matrix.ID) {
		t.Fatal("the sweep does not wait")
	}
	r.wantBehind("")
	r.upgrade(nextDriver)
	r.wantAnswers(64, 80)
}

func TestCellsStopWaitingForATorchThatIsGone(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.changeAll(withNewTorch)
	id := r.startRemeasure(SubmitRequest{})[0].Matrix.ID
	r.changeAll(func(g *rigGPU) { g.Odd.Torch = "" })
	if r.isWaiting(id) {
		t.Error("the sweep waits for a torch that no agent has")
	}
	r.wantBehind("")
	r.changeAll(withNewTorch)
	r.wantBehind("")
}

func TestARepeatStopsWaitingForADriverThatIsGone(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	id := r.sweepToy(proteins)
	reply, err := r.c.Repeat(t.Context(), RepeatRequest{Of: id, Cells: r.replica.View().Sweeps[id].Cells, Repeats: 2})
	r.must(err)
	r.upgrade(nextDriver)
	if r.isWaiting(reply.Matrix.ID) {
		t.Error("the repeat still waits")
	}
}
