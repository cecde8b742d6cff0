package measure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// observe returns a run in which one decision took these turns. Each is T or F, and a letter for its operands.
func observe(values virtualgpu.Values, kind, turns string) *testRun {
	r := &testRun{Test: virtualgpu.Test{Values: values}}
	for i, turn := range strings.Fields(turns) {
		r.observations = append(r.observations, virtualgpu.Observation{Site: "site", Kind: kind, Turn: i, Outcome: turn[0] == 'T', Digest: uint32(turn[1])})
	}
	return r
}

func TestWhichDecisionsAreForced(t *testing.T) {
	for _, c := range []struct{ name, kind, small, large, want string }{
		{"the operands never change", "test", "Fa Fb", "Fa Fb", ""},
		{"both outcomes were seen", "test", "Fa Tb", "Fc Fd", ""},
		{"the operands change and the outcome does not", "test", "Fa", "Fb", "true from 0, required"},
		{"only one run reaches it", "test", "Ta", "", "false from 0, required"},
		{"a loop that always ends by break", virtualgpu.Loop, "Ta", "Tb", ""},
		{"a loss that falls in one run and rises in the other", virtualgpu.Ordering, "Ta Tb Tc", "Td Fe Ff", ""},
		{"an accuracy that never keeps rising", virtualgpu.Ordering, "Ta Fb Fc", "Td Te Ff", "true from 1"},
		{"a bucket that stays empty while others fill", virtualgpu.EmptyBucket, "Fa", "Fb", "true from 0, required"},
		{"a bucket that gets only some items", virtualgpu.Bucket, "Fa", "Fb", "true from 0"},
		{"a bucket that gets everything", virtualgpu.Bucket, "Ta", "Fb", ""},
		{"buckets that the values do not fill", virtualgpu.EmptyBucket, "Fa", "Fa", ""},
		{"a guard that never ends the job", virtualgpu.Guard, "Ta", "Tb", ""},
		{"a guard that always ends the job", virtualgpu.Guard, "Fa", "Fb", "true from 0, required"},
	} {
		finished := []*testRun{observe(virtualgpu.Small, c.kind, c.small), observe(virtualgpu.Large, c.kind, c.large)}
		var got string
		for _, r := range planForcedRuns(finished, false) {
			if got += fmt.Sprint(r.Forced[0].Outcome, " from ", r.Forced[0].From); r.mustPass() {
				got += ", required"
			}
			r.observations, finished = finished[0].observations, append(finished, r)
		}
		if again := planForcedRuns(finished, false); got != c.want || len(again) > 0 {
			t.Errorf("%s: forces %q, and then %d more", c.name, got, len(again))
		}
	}
}

func TestAResultThatNoRunGetsIsMissing(t *testing.T) {
	for _, c := range []struct {
		name, small, large string
		isNoise, want      bool
	}{
		{"other operands find nothing either", "Fa", "Fb", false, true},
		{"only one run looks", "Fa", "", false, true},
		{"one run finds something", "Fa", "Fb Tc", false, false},
		{"the operands never change", "Fa", "Fa", false, false},
		{"the operands are temporary names", "Fa", "Fb", true, false},
	} {
		small, large := observe(virtualgpu.Small, virtualgpu.Result, c.small), observe(virtualgpu.Large, virtualgpu.Result, c.large)
		small.observations[0].Place, small.observations[0].Noise = "job.py:7", c.isNoise
		if got := findMissingResult([]*testRun{small, large}); (got == "job.py:7") != c.want {
			t.Errorf("%s: %q", c.name, got)
		}
	}
}

func TestManyDecisionsShareTheRunsOfARound(t *testing.T) {
	small, large := observe(virtualgpu.Small, "", ""), observe(virtualgpu.Large, "", "")
	for i := range 20 {
		small.observations = append(small.observations, virtualgpu.Observation{Site: fmt.Sprint(i), Digest: 1})
		large.observations = append(large.observations, virtualgpu.Observation{Site: fmt.Sprint(i), Digest: 2})
	}
	runs, forced := planForcedRuns([]*testRun{small, large}, false), 0
	for _, r := range runs {
		forced += len(r.Forced)
	}
	if len(runs) != maxForcedRuns || forced != 20 {
		t.Errorf("%d runs force %d decisions", len(runs), forced)
	}
}

func TestWhereRunsPart(t *testing.T) {
	allocate := func(sizes ...int64) usage { // a negative size is freed
		rec := &trace.Recording{}
		for _, size := range sizes {
			if size > 0 {
				rec.Events = append(rec.Events, allocator.Event{Action: allocator.Alloc, Size: size})
			} else {
				rec.Events = append(rec.Events, allocator.Event{Action: allocator.FreeRequested, Size: -size}, allocator.Event{Action: allocator.FreeCompleted, Size: -size})
			}
		}
		return usage{{}: rec}
	}
	reference := allocate(9000, 7000, -7000, 7000)
	for _, c := range []struct {
		run          usage
		compareSizes bool
		want         string
	}{
		{allocate(9000), true, ""},
		{allocate(9000, 7000, tinyBlock), true, ""},
		{allocate(9000, 6000), true, "other sizes"},
		{allocate(9000, 6000), false, ""},
		{allocate(9000, 8000), false, "other sizes"},
		{allocate(9000, 7000, 7000), true, "holds more"},
		{usage{{rank: "1"}: reference[processKey{}]}, true, "other sizes"},
	} {
		if got := c.run.describeDifference(reference, c.compareSizes); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
