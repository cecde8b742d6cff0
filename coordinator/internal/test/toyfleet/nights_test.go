//go:build long

package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// One matrix is measured again each night, and the sweep of the night before is removed.
func TestTheRegistryOfATidyFleetDoesNotGrow(t *testing.T) {
	const axes = "seq_len: [64, 68], driver: installed"
	for _, search := range []string{"checks: 0", "checks: 24"} {
		r := NewRig(t, NewCardMemory(), sim.Driver)
		pins := PinLog{}
		last := r.SubmitMatrix("nightly", axes, search, false)
		r.Settle()
		first := r.allDrivers(0, 0).Set[0].Revision
		var sizes []int
		for range registry.HistoryLimit + 8 { // each cell keeps that many of its results
			id := r.SubmitMatrix("nightly", axes, search, true)
			r.Settle()
			r.RemoveSweep(last)
			last = id
			r.Must(pins.Check(r.Replica.View()))
			sizes = append(sizes, r.SnapshotSize())
		}
		const forLongerNumbers = 200
		if more := sizes[len(sizes)-1] - sizes[registry.HistoryLimit]; more > forLongerNumbers {
			t.Errorf("%s: the snapshot keeps growing: %v", search, sizes)
		}
		if now := r.allDrivers(0, 0).Set[0].Revision; now != first {
			t.Errorf("%s: the revision went from %d to %d", search, first, now)
		}
	}
}

// One matrix is measured again each night, and no sweep is removed.
func TestANightWithoutChangeLeavesLittle(t *testing.T) {
	const axes = "seq_len: [64, 68], driver: installed"
	r := NewRig(t, NewCardMemory(), sim.Driver)
	var sizes []int
	for night := range registry.HistoryLimit + 8 {
		r.SubmitMatrix("nightly", axes, "checks: 0", night > 0)
		r.Settle()
		sizes = append(sizes, r.SnapshotSize())
	}
	wholeNight := sizes[5] - sizes[4]
	lastNight := sizes[len(sizes)-1] - sizes[len(sizes)-2]
	if lastNight > wholeNight/4 {
		t.Errorf("a night adds %d bytes, and %d while its runs are kept: %v", lastNight, wholeNight, sizes)
	}
}
