package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

// newMixedTorchRig has four GPUs under a policy. Two have got a new torch, and then the first a new driver.
func newMixedTorchRig(t *testing.T) *Rig {
	t.Helper()
	r := NewToyRig(t, SameDriver(4)...)
	r.SweepToy(Matrix{Name: "platform", Axes: Proteins.Axes, More: WithPolicy})
	WithNewTorch(r.GPUs[1])
	WithNewTorch(r.GPUs[2])
	r.RestLong()
	r.Upgrade(NextDriver, r.GPUs[0])
	r.RestLong()
	return r
}

// submitVisionFor submits that job for one driver.
func (r *Rig) submitVisionFor(driver string) {
	r.T.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: vision\nworkload: {name: %q}\naxes: {%s, driver: %s}\n",
		Workload, Vision.Axes, driver)
	_, err := r.Leader.Submit(r.T.Context(), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	r.RestLong()
}

func TestANewDriverIsComparedUnderTheTorchOfItsGPU(t *testing.T) {
	t.Parallel()
	c := newMixedTorchRig(t).lastRollout("platform")
	if c.To.Driver != NextDriver || c.From.Torch != c.To.Torch {
		t.Errorf("the rollout goes from %+v to %+v", c.From, c.To)
	}
}

func TestOneCommandCoversBothVersionsOfTorch(t *testing.T) {
	t.Parallel()
	r := newMixedTorchRig(t)
	r.submitVisionFor(NextDriver)
	r.Night()
	r.WantBehind("")
	r.WantQuietNight()
	for _, c := range r.rollouts() {
		isRealMove := !c.IsReturn && c.From.Driver == c.To.Driver && c.To.Torch == NewTorch
		if r.Replica.View().Sweeps[c.After].Name == "vision" && !c.IsFirst && !isRealMove {
			t.Errorf("a rollout goes from %+v to %+v", c.From, c.To)
		}
	}
}

func TestAnOlderDriverThatComesLaterIsARollout(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, NextDriver)
	r.SweepToy(Proteins)
	r.Add(sim.Driver)
	r.RestLong()
	r.Night()
	if c := r.lastRollout("proteins"); c.IsFirst || c.To.Driver != sim.Driver {
		t.Errorf("the rollout is %+v", c)
	}
}

func TestASweepWithoutResultsIsNoBaseline(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Proteins)
	r.Upgrade(NextDriver)
	r.submitVisionFor(sim.Driver)
	if r.Night() == 0 {
		t.Fatal("nothing has run")
	}
	r.WantBehind("")
	for _, c := range r.rollouts() {
		if r.Replica.View().Sweeps[c.After].Name == "vision" {
			t.Errorf("%s is compared with %s", c.After, c.Before)
		}
	}
}
