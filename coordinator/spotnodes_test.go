package coordinator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// updatedPair is two GPUs after a firmware update, with a policy and the sweep that measured the update.
func updatedPair(t *testing.T) (r *rig, remeasured proto.MatrixID) {
	r = newRig(t, newCardMemory(), sameDriver(2)...)
	r.sweep(withPolicy)
	for _, g := range r.gpus {
		updateFirmware(g)
		r.settle()
	}
	remeasured = r.submit(true, withPolicy)
	r.settle()
	return r, remeasured
}

func (r *rig) leave(gpus ...*rigGPU) {
	for _, g := range gpus {
		r.signOff(g)
		r.settle()
	}
}

func (r *rig) wantCovered(when string, reserve proto.Bytes) {
	r.t.Helper()
	if got := r.quotaOf(64); got.Card != reserve || got.NotCovered != nil {
		r.t.Fatalf("%s the reserve is %s, want %s; not covered are %q", when, got.Card, reserve, got.NotCovered)
	}
}

func TestSpotNodesThatAreGoneOutvoteNobody(t *testing.T) {
	r, _ := updatedPair(t)
	permanent := slices.Clone(r.gpus)
	need := r.quotaOf(64).Card
	for range 5 {
		spot := r.add(sim.Driver)
		r.settle()
		r.wantCovered("beside a spot node", need)
		r.leave(spot)
		r.wantCovered("after a spot node", need)
	}
	r.elect()
	for _, g := range permanent {
		r.want(g, proto.GPUGood, "")
		r.leave(g)
		r.wantCovered("while permanent GPUs are offline", need)
	}
	for range 3 {
		r.add(sim.Driver)
	}
	r.settle()
	r.wantCovered("with only spot nodes online", need)
	r.want(permanent[0], proto.GPUGood, "")
}

// Three spot nodes at once are a majority. What the permanent GPUs measured stays, and so does its report.
func TestOutnumberedGPUsKeepTheResultsOfTheirRollout(t *testing.T) {
	r, remeasured := updatedPair(t)
	permanent := r.gpus[0]
	need := r.quotaOf(64).Card
	want, _ := r.replica.View().Report(remeasured)
	for range 3 {
		r.add(sim.Driver)
		r.settle()
	}
	got, _ := r.replica.View().Report(remeasured)
	if !r.verdict(permanent).SetAside || got.Cells[0].ProcessPeak != want.Cells[0].ProcessPeak {
		t.Errorf("the verdict is %+v; a cell went from %+v to %+v",
			r.verdict(permanent), want.Cells[0], got.Cells[0])
	}
	r.leave(r.gpus[2:]...)
	r.wantCovered("once they are gone", need)
}

func TestAnOddGPUStaysSetAsideWhileTheOthersGoOffline(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {1, 2, 0}} {
		r, odd := oddFleet(t, newCardMemory())
		want := r.quotaOf(64).Card
		for _, at := range order {
			r.leave(r.gpus[at])
			r.want(odd, proto.GPUDiffers, "64 MiB larger")
			isAlone := !odd.offline && r.gpus[1].offline && r.gpus[2].offline
			if isAlone { // it is all that jobs and sweeps have
				r.wantCovered("while it is alone", want+64*proto.MiB)
			} else if got := r.quotaOf(64); got.Card != want || len(got.NotCoveredGPUs) != 1 {
				t.Errorf("%v, after %d: the reserve is %s, want %s; not covered: %q",
					order, at, got.Card, want, got.NotCovered)
			}
		}
	}
}

func TestASwappedCardIsNoticed(t *testing.T) {
	r, odd := oddFleet(t, newCardMemory())
	r.leave(odd)
	if r.verdict(odd).Replaced {
		t.Fatal("it counts as replaced although its host has no new GPU")
	}
	r.add(sim.Driver).host = odd.info().Host
	r.settle()
	r.want(odd, proto.GPUDiffers, "fleetctl agents forget "+string(odd.id))
	a := r.quotaOf(64)
	want := []proto.UncoveredGPU{{Host: odd.info().Host, UUID: string(odd.id), Agent: odd.id, Reason: "gpu_differs"}}
	if !slices.Equal(a.NotCoveredGPUs, want) || !strings.Contains(warningsOf(a), "if the card was swapped") {
		t.Errorf("not covered are %+v: %q", a.NotCoveredGPUs, a.NotCovered)
	}
}

func TestTheOtherCardsOfAHostReplaceNone(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(2)...)
	r.gpus[1].host = r.gpus[0].info().Host
	r.settle()
	r.gpus[0].offline = true
	r.leave(r.gpus[1])
	r.gpus[1].offline = false
	r.signedOff = nil
	r.settle()
	if r.verdict(r.gpus[0]).Replaced {
		t.Error("a GPU counts as replaced because the agent of its neighbour has restarted")
	}
}

func TestOfflineGPUsAreForgottenOnlyOnRequest(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	r.sweep("")
	r.leave(r.gpus[0])
	wantGPUs := func(want int) {
		t.Helper()
		r.settle()
		if got := len(r.replica.View().Inventory.GPUs); got != want {
			t.Fatalf("the inventory has %d GPUs, want %d", got, want)
		}
	}
	r.wait(365 * 24 * time.Hour)
	wantGPUs(3)
	r.config.ForgetOfflineAfter = time.Hour
	r.elect()
	r.gpus[1].offline = true // it is preempted, and does not sign off
	wantGPUs(2)
	r.wait(time.Hour)
	wantGPUs(1)
	r.elect()
	wantGPUs(1)
}

func TestStandingsWaitForTheLastOldCoordinator(t *testing.T) {
	r := newRig(t, newCardMemory(), sameDriver(3)...)
	updateFirmware(r.gpus[0])
	r.must(r.setMember("old", 6))
	r.sweep("")
	stored := func() registry.Sighting { return r.replica.View().Inventory.GPUs[r.gpus[0].id].Sighting }
	if !r.verdict(r.gpus[0]).SetAside || stored().Standing != "" || !stored().FirstSeen.IsZero() {
		t.Fatalf("beside an old coordinator: %+v, stored as %+v", r.verdict(r.gpus[0]), stored())
	}
	r.must(r.setMember("old", registry.NewestCommandVersion()))
	r.settle()
	if stored().Standing != registry.StandingSetAside {
		t.Errorf("after its upgrade: %+v", stored())
	}
}
