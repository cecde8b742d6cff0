//go:build long

package recorder_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTrainingCountsOnceItsMemoryHasSettled(t *testing.T) {
	// Stacks, or allocations alone, show less than the recorder. `shows` says where they must find the fault.
	const (
		showsInStacks = 1 << iota
		showsInAllocations
		showsInBoth = showsInStacks | showsInAllocations
	)
	wants := map[string]struct {
		settling proto.Settling
		shows    int
	}{
		"one_step":                      {proto.Unsettled, showsInBoth},
		"one_fused_step":                {proto.Unsettled, showsInBoth},
		"one_step_with_momentum":        {proto.Unsettled, showsInAllocations},
		"one_replacing_step":            {proto.Unsettled, 0},
		"one_cycle":                     {proto.Unsettled, showsInBoth},
		"one_cycle_and_a_half":          {proto.Unsettled, showsInBoth},
		"short_last_cycle":              {proto.Unsettled, showsInStacks},
		"then_evaluates":                {proto.Unsettled, showsInBoth},
		"one_round_of_two":              {proto.Unsettled, showsInStacks},
		"one_closure":                   {proto.Unsettled, showsInBoth},
		"checkpointed_cycle_and_a_half": {proto.Unsettled, 0},
		"one_step_without_backward":     {proto.Unsettled, 0},
		"one_compiled_step":             {proto.Unsettled, 0},
		"less_than_a_cycle":             {proto.NeverStepped, 0},
		"second_optimizer_waits":        {proto.NeverStepped, 0},
	}
	found := recordSteps(t, "testdata/jobs/settling.py")
	if len(found) != 30 {
		t.Fatalf("%d jobs have run", len(found))
	}

	for name, job := range found {
		want, fallsShort := wants[name]
		if !fallsShort {
			want.settling = proto.Settled
		}
		if job.steps.Settling != want.settling {
			t.Errorf("%s is %s, with the optimizers %+v", name, job.steps.Settling, job.report.Optimizers)
		}

		var weights proto.Bytes
		if counted := job.report.Devices[0].Weights; counted != nil {
			weights = proto.Bytes(*counted)
		}
		for source, settling := range map[int]proto.Settling{
			showsInStacks:      recording.DescribeSteps(job.recording, recording.Watched{}).Settling,
			showsInAllocations: recording.JudgeStoredSettling(job.recording.Events, weights),
		} {
			// Without stacks, the temporaries of a single step cannot be told from state.
			isAmbiguous := source == showsInAllocations && name == "one_step_with_early_state"
			isFalseAlarm := settling.FallsShort() && !fallsShort && !isAmbiguous
			isMissed := !settling.FallsShort() && want.shows&source != 0
			if isFalseAlarm || isMissed {
				t.Errorf("by source %d, %s is %s", source, name, settling)
			}
		}
	}
}
