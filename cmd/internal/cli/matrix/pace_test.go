package matrix

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestPaceSaysWhatWaitsForTheCoordinator(t *testing.T) {
	fitting := []proto.MissingFormula{{Reason: proto.MissingFitting, Message: "being fitted"}}
	for want, r := range map[string]proto.Report{
		"waiting for the coordinator: 1 replay (taking turns with 2 other sweeps)": {
			State: "running", Backlog: proto.Backlog{Replays: 1, OtherSweeps: 2}},
		"about 2 min left; waiting for the coordinator: 2900 replays, 1 memory model": {State: "running",
			Runs: proto.RunProgress{Done: 8, SecondsLeft: 92}, Backlog: proto.Backlog{Replays: 2900, MemoryModels: 1}},
		"8 of about 9 runs done; waiting for the coordinator: 1 fit": {
			State: "running", Runs: proto.RunProgress{Done: 8, Left: 1}, Backlog: proto.Backlog{Fits: 1}},
		"1 group left: being fitted, about 40 s left": {
			State: "settled", Missing: fitting, Backlog: proto.Backlog{Fits: 1, FitSeconds: 40}},
	} {
		got := describePace(r)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
