package matrix

import (
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestOutlookNamesTheStep(t *testing.T) {
	const first = "Step 1 of 2: Testing 4 cells."
	running := func(runs proto.RunProgress, backlog proto.Backlog) proto.Report {
		return proto.Report{State: "running", Counts: proto.Counts{Total: 4}, Runs: runs, Backlog: backlog}
	}
	fitting := []proto.MissingFormula{{Reason: proto.MissingFitting}}
	busy := proto.Backlog{Replays: 2900, MemoryModels: 1, OtherSweeps: 2}
	for want, r := range map[string]proto.Report{
		first + " 25 of about 38 runs done. About 63 s left.": running(
			proto.RunProgress{Done: 25, Left: 13, SecondsLeft: 63}, busy),
		first + " It is waiting for the coordinator.": running(proto.RunProgress{Done: 8}, busy),
		"Step 2 of 2: Fitting formulas to the results. About 40 s left.": {
			State: "settled", Missing: fitting, Backlog: proto.Backlog{Fits: 1, FitSeconds: 40}},
		"Step 2 of 2: Testing the formulas at other sizes. 14 of about 16 runs done.": {
			State: "settled", Checks: proto.CheckProgress{Runs: 1, Left: 2}, Backlog: proto.Backlog{FitSeconds: 40},
			RunCount: proto.RunCount{Cells: 9, Anchors: 1, OtherSizes: 1, Repeats: 3}},
		"": {State: "settled", Checks: proto.CheckProgress{Runs: 3}},
	} {
		if got := describeOutlook(r, false); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	want := first + " It is waiting for the coordinator: " +
		"2900 replays, 1 memory model (taking turns with 2 other sweeps)."
	if got := describeOutlook(running(proto.RunProgress{}, busy), true); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestElapsedTime(t *testing.T) {
	for seconds, want := range map[time.Duration]string{5: "0:05", 3599: "59:59", 7265: "2:01:05"} {
		if got := describeElapsed(seconds * time.Second); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStatusSaysWhyRunsAreFreshAndWhatTheyWereFor(t *testing.T) {
	r := proto.Report{
		FreshBecause: "its command is not plain Python",
		RunCount:     proto.RunCount{Cells: 9, Anchors: 1, OtherSizes: 4, Repeats: 2},
	}
	const fresh = "The job starts afresh for each run, which takes longer, because its command is not plain Python."
	const count = "The sweep has taken 16 runs: 9 for its cells, 1 anchor, 4 at other sizes, and 2 repeats."
	for explain, want := range map[bool][]string{false: {fresh}, true: {count, fresh}} {
		if got := describeCells(r, explain); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
