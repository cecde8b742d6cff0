package toyfleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

// updatedPair is two GPUs after a firmware update, with a policy and the sweep that measured the update.
func updatedPair(t *testing.T) (r *Rig, remeasured proto.MatrixID) {
	r = NewRig(t, NewCardMemory(), SameDriver(2)...)
	r.Sweep(WithPolicy)
	for _, g := range r.GPUs {
		updateFirmware(g)
		r.Settle()
	}
	remeasured = r.Submit(true, WithPolicy)
	r.Settle()
	return r, remeasured
}

func (r *Rig) wantCovered(when string, reserve proto.Bytes) {
	r.T.Helper()
	if got := r.QuotaOf(64); got.Reserve != reserve || got.NotCovered() != nil {
		r.T.Fatalf("%s the reserve is %s, want %s; not covered are %q", when, got.Reserve, reserve, got.NotCovered())
	}
}

func TestSpotNodesThatAreGoneOutvoteNobody(t *testing.T) {
	r, _ := updatedPair(t)
	permanent := slices.Clone(r.GPUs)
	need := r.QuotaOf(64).Reserve
	for range 5 {
		spot := r.Add(sim.Driver)
		r.Settle()
		r.wantCovered("beside a spot node", need)
		r.Leave(spot)
		r.wantCovered("after a spot node", need)
	}
	r.Elect()
	for _, g := range permanent {
		r.want(g, proto.GPUGood, "")
		r.Leave(g)
		r.wantCovered("while permanent GPUs are offline", need)
	}
	for range 3 {
		r.Add(sim.Driver)
	}
	r.Settle()
	r.wantCovered("with only spot nodes online", need)
	r.want(permanent[0], proto.GPUGood, "")
}

// Three spot nodes at once are a majority. What the permanent GPUs measured stays, and so does its report.
func TestOutnumberedGPUsKeepTheResultsOfTheirRollout(t *testing.T) {
	r, remeasured := updatedPair(t)
	permanent := r.GPUs[0]
	need := r.QuotaOf(64).Reserve
	want, _ := r.Replica.View().Report(remeasured)
	for range 3 {
		r.Add(sim.Driver)
		r.Settle()
	}
	got, _ := r.Replica.View().Report(remeasured)
	if !r.Verdict(permanent).SetAside || got.Cells[0].ProcessPeak != want.Cells[0].ProcessPeak {
		t.Errorf("the verdict is %+v; a cell went from %+v to %+v",
			r.Verdict(permanent), want.Cells[0], got.Cells[0])
	}
	r.Leave(r.GPUs[2:]...)
	r.wantCovered("once they are gone", need)
}

func TestAnOddGPUStaysSetAsideWhileTheOthersGoOffline(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {1, 2, 0}} {
		r, odd := oddFleet(t, NewCardMemory())
		want := r.QuotaOf(64).Reserve
		for _, at := range order {
			r.Leave(r.GPUs[at])
			r.want(odd, proto.GPUDiffers, "64 MiB larger")
			isAlone := !odd.Offline && r.GPUs[1].Offline && r.GPUs[2].Offline
			if isAlone { // it is all that jobs and sweeps have
				r.wantCovered("while it is alone", want+64*proto.MiB)
			} else if got := r.QuotaOf(64); got.Reserve != want || len(got.NotCoveredGPUs) != 1 {
				t.Errorf("%v, after %d: the reserve is %s, want %s; not covered: %q",
					order, at, got.Reserve, want, got.NotCovered())
			}
		}
	}
}

func TestASwappedCardIsNoticed(t *testing.T) {
	r, odd := oddFleet(t, NewCardMemory())
	r.Leave(odd)
	if r.Verdict(odd).Replaced {
		t.Fatal("it counts as replaced although its host has no new GPU")
	}
	r.Add(sim.Driver).host = odd.Info().Host
	r.Settle()
	r.want(odd, proto.GPUDiffers, "fleetctl agents forget "+string(odd.ID))
	a := r.QuotaOf(64)
	want := []proto.UncoveredGPU{{Host: odd.Info().Host, UUID: string(odd.ID), Agent: odd.ID, Reason: "gpu_differs"}}
	if !slices.Equal(a.NotCoveredGPUs, want) || !strings.Contains(warningsOf(a), "if the card was swapped") {
		t.Errorf("not covered are %+v: %q", a.NotCoveredGPUs, a.NotCovered())
	}
}

func TestTheOtherCardsOfAHostReplaceNone(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(2)...)
	r.GPUs[1].host = r.GPUs[0].Info().Host
	r.Settle()
	r.GPUs[0].Offline = true
	r.Leave(r.GPUs[1])
	r.GPUs[1].Offline = false
	r.Departed = nil
	r.Settle()
	if r.Verdict(r.GPUs[0]).Replaced {
		t.Error("a GPU counts as replaced because the agent of its neighbour has restarted")
	}
}

func TestOfflineGPUsAreForgottenOnlyOnRequest(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(3)...)
	r.Sweep("")
	r.Leave(r.GPUs[0])
	wantGPUs := func(want int) {
		t.Helper()
		r.Settle()
		if got := len(r.Replica.View().Inventory.GPUs); got != want {
			t.Fatalf("the inventory has %d GPUs, want %d", got, want)
		}
	}
	r.Wait(365 * 24 * time.Hour)
	wantGPUs(3)
	r.config.ForgetOfflineAfter = time.Hour
	r.Elect()
	r.GPUs[1].Offline = true // it is preempted, and does not sign off
	wantGPUs(2)
	r.Wait(time.Hour)
	wantGPUs(1)
	r.Elect()
	wantGPUs(1)
}
