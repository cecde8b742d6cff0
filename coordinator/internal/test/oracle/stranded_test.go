package oracle

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCellsStopWaitingForADriverThatIsGoneAndRunIfItReturns(t *testing.T) {
	// The first sweep is cut off before any run, between its cells, and during its check runs.
	for _, steps := range []int{0, 2, 7} {
		t.Run(fmt.Sprint("after ", steps, " steps"), func(t *testing.T) {
			r := toyfleet.NewToyRig(t, sim.Driver)
			r.Settle()
			id := r.SubmitToy(toyfleet.Proteins)
			for range steps {
				r.Step()
			}
			if !r.IsWaiting(id) {
				t.Fatal("the sweep has finished too early for this test")
			}
			r.Elect()
			r.Upgrade(toyfleet.NextDriver)
			if r.IsWaiting(id) || len(r.Tasks) > 0 {
				t.Fatalf("the sweep still waits, with %d tasks", len(r.Tasks))
			}
			r.WantBehind(toyfleet.NextDriver, "proteins")
			r.Elect()
			r.Upgrade(sim.Driver)
			wantAnswers(r, 64, 80)
			r.WantBehind("")
		})
	}
}

func TestCellsWaitForAnOfflineGPUUntilItIsForgotten(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver, toyfleet.NextDriver)
	r.Settle()
	id := r.SubmitToy(toyfleet.Proteins)
	away := r.GPUs[0]
	r.SignOff(away)
	r.RestLong()
	if !r.IsWaiting(id) {
		t.Fatal("the sweep does not wait for the offline GPU")
	}
	r.GPUs = r.GPUs[1:]
	r.Departed = nil
	_, err := r.Leader.Forget(t.Context(), []proto.AgentID{away.ID})
	r.Must(err)
	r.Settle()
	if r.IsWaiting(id) {
		t.Error("the sweep waits for a GPU that was forgotten")
	}
}

func TestCellsWaitForAFutureDriver(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: ahead\nworkload: {name: %q}\n"+
		"axes: {seq_len: [64, 80], driver: %s}\n", toyfleet.Workload, toyfleet.NextDriver)
	reply, err := r.Leader.Submit(t.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	r.RestLong()
	if !r.IsWaiting(reply.Matrix.ID) {
		t.Fatal("the sweep does not wait")
	}
	r.WantBehind("")
	r.Upgrade(toyfleet.NextDriver)
	wantAnswers(r, 64, 80)
}

func TestCellsStopWaitingForATorchThatIsGone(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Proteins)
	r.ChangeAll(toyfleet.WithNewTorch)
	id := r.StartRemeasure(coordinator.SubmitRequest{})[0].Matrix.ID
	r.ChangeAll(func(g *toyfleet.GPU) { g.Odd.Torch = "" })
	if r.IsWaiting(id) {
		t.Error("the sweep waits for a torch that no agent has")
	}
	r.WantBehind("")
	r.ChangeAll(toyfleet.WithNewTorch)
	r.WantBehind("")
}

func TestARepeatStopsWaitingForADriverThatIsGone(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	id := r.SweepToy(toyfleet.Proteins)
	request := coordinator.RepeatRequest{Of: id, Cells: r.Replica.View().Sweeps[id].Cells, Repeats: 2}
	reply, err := r.Leader.Repeat(t.Context(), request)
	r.Must(err)
	r.Upgrade(toyfleet.NextDriver)
	if r.IsWaiting(reply.Matrix.ID) {
		t.Error("the repeat still waits")
	}
}

func TestASingleSizeIsNotBehindForAFormulaThatItCannotReplace(t *testing.T) {
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 56]", Search: "certify: none"})
	r.RetractAll(r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [56]", Search: "certify: none"}))
	r.Settle()
	r.Upgrade(toyfleet.NextDriver)
	r.Toy.Weights += 400 * proto.MiB
	r.WantBehind(toyfleet.NextDriver, "a")
	r.Night()
	if len(r.Replica.View().Inventory.Increases) == 0 {
		t.Fatal("no run has shown that the job has grown")
	}
	r.WantBehind("")

	// Under its own driver, the old formula counts again, and can be replaced.
	r.Upgrade(sim.Driver)
	r.WantBehind("has grown", "a")
	r.Night()
	r.WantBehind("")
}
