package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

// newMixedTorchRig has four GPUs under a policy. Two have got a new torch, and then the first a new driver.
func newMixedTorchRig(t *testing.T) *rig {
	t.Helper()
	r := newToyRig(t, sameDriver(4)...)
	r.sweepToy(toyMatrix{name: "platform", axes: proteins.axes, more: withPolicy})
	withNewTorch(r.gpus[1])
	withNewTorch(r.gpus[2])
	r.restLong()
	r.upgrade(nextDriver, r.gpus[0])
	r.restLong()
	return r
}

// submitVisionFor submits that job for one driver.
func (r *rig) submitVisionFor(driver string) {
	r.t.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: vision\nworkload: {name: %q}\naxes: {%s, driver: %s}\n",
		toyWorkload, vision.axes, driver)
	_, err := r.c.Submit(r.t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.must(err)
	r.restLong()
}

func TestANewDriverIsComparedUnderTheTorchOfItsGPU(t *testing.T) {
	t.Parallel()
	c := newMixedTorchRig(t).lastRollout("platform")
	if c.To.Driver != nextDriver || c.From.Torch != c.To.Torch {
		t.Errorf("the rollout goes from %+v to %+v", c.From, c.To)
	}
}

func TestOneCommandCoversBothVersionsOfTorch(t *testing.T) {
	t.Parallel()
	r := newMixedTorchRig(t)
	r.submitVisionFor(nextDriver)
	r.night()
	r.wantBehind("")
	r.wantQuietNight()
	for _, c := range r.rollouts() {
		isRealMove := !c.IsReturn && c.From.Driver == c.To.Driver && c.To.Torch == newTorch
		if r.replica.View().Sweeps[c.After].Name == "vision" && !c.IsFirst && !isRealMove {
			t.Errorf("a rollout goes from %+v to %+v", c.From, c.To)
		}
	}
}

func TestAnOlderDriverThatComesLaterIsARollout(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, nextDriver)
	r.sweepToy(proteins)
	r.add(sim.Driver)
	r.restLong()
	r.night()
	if c := r.lastRollout("proteins"); c.IsFirst || c.To.Driver != sim.Driver {
		t.Errorf("the rollout is %+v", c)
	}
}

func TestASweepWithoutResultsIsNoBaseline(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(proteins)
	r.upgrade(nextDriver)
	r.submitVisionFor(sim.Driver)
	if r.night() == 0 {
		t.Fatal("nothing has run")
	}
	r.wantBehind("")
	for _, c := range r.rollouts() {
		if r.replica.View().Sweeps[c.After].Name == "vision" {
			t.Errorf("%s is compared with %s", c.After, c.Before)
		}
	}
}
