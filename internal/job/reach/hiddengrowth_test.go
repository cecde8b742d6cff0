package reach

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWhichArgumentsForASweepHideGrowth(t *testing.T) {
	tokens := func(count int) proto.Loop {
		return proto.Loop{Steps: count, Rises: true, WritesTokens: true, WithPrompt: 256 + count}
	}
	rising := func(steps int) proto.Loop { return proto.Loop{Steps: steps, Rises: true} }
	steady := func(steps int) proto.Loop { return proto.Loop{Steps: steps} }
	type loops = []proto.Loop

	for _, c := range []struct {
		arguments string
		loops     loops
		want      string
		isCertain bool
	}{
		// Fewer prompts are fine.
		{"--tokens 48 sweep: --limit 2 --pad-to-max --out {scratch}", loops{tokens(48), steady(2)}, "", false},
		{"sweep: --limit 2 --pad-to-max --out {scratch}", loops{tokens(64), steady(2)}, "", false},
		{"sweep: --prompts 20", loops{tokens(64), steady(3)}, "", false},
		{"--tokens {n} sweep: --no-upload --seed 7", loops{tokens(12), steady(9)}, "", false},
		{"--tokens {n} sweep: --limit 12", loops{tokens(12), steady(12)}, "", false},
		{"--tokens {n} sweep: --force-length {n}", loops{tokens(12), steady(2)}, "", false},
		{"--tokens 48 sweep: --min_new_tokens=48", loops{tokens(48), steady(2)}, "", false},
		{"--tokens 48 sweep: --tokens 48 --limit 2", loops{tokens(48), steady(2)}, "", false},
		{"-n 48 sweep: --no-upload", loops{tokens(48), steady(2)}, "", false},
		{"--max-length 304 sweep: --quick", loops{tokens(48), steady(2)}, "", false},
		{"--tokens {seq_len} sweep: --quick", loops{tokens(256), steady(2)}, "", false},
		{"--tokens 48 --limit 2", loops{tokens(48), rising(2)}, "", false},

		// Fewer tokens are not, however they come about.
		{"--tokens 500 sweep: --limit 2 --tokens 12", loops{tokens(12), steady(2)}, "--tokens 12", true},
		{"sweep: gen.n=4", loops{tokens(5), steady(8)}, "gen.n=4", true},
		{"sweep: --tokens 1", loops{tokens(1), steady(8)}, "--tokens 1", true},
		{"sweep: --max-length 260", loops{tokens(4), steady(8)}, "--max-length 260", true},
		{"--beams 4 sweep: --limit 4 --tokens 4", loops{tokens(4), steady(4)}, "--tokens 4", true},
		{"--tokens 64 sweep: --quick", loops{tokens(4), steady(8)}, "--quick", false},
		{"--tokens 200 --prompts 3 sweep: --quick", loops{tokens(4), steady(3)}, "--quick", false},
		{"--tokens 200 --beams 4 sweep: --quick", loops{tokens(4), steady(8)}, "--quick", false},
		{"--beams 4 sweep: --tokens 4", loops{tokens(4), steady(8)}, "--tokens 4", true},
		{"--batch {batch} sweep: --config short.yaml", loops{tokens(8), steady(8)}, "--config short.yaml", false},
		{"--tokens 500 sweep: --limit 2 --tokens 20", loops{tokens(9), steady(2)}, "--tokens 20", false},

		// Nor are fewer prompts, if the job keeps its replies.
		{"--tokens 48 sweep: --limit 3", loops{tokens(48), rising(3)}, "--limit 3", true},

		// Other loops are judged in the same way.
		{"sweep: --max-steps 5 --eval-samples 16", nil, "", false},
		{"--sample 20 sweep: --max-steps 5", loops{tokens(20), steady(10), steady(1)}, "", false},
		{"--denoise 20 sweep: --limit 2 --no-upload", loops{rising(20), steady(2)}, "", false},
		{"sweep: --pad --out {scratch}", loops{rising(900)}, "", false},
		{"sweep: --max-steps 5", loops{rising(5)}, "--max-steps 5", true},
		{"--warmup 20 sweep: --max-steps 5", loops{rising(20)}, "--max-steps 5", false},
		{"sweep: --max-steps 5 --eval-samples 30", loops{rising(4), steady(5)}, "--eval-samples 30", true},
	} {
		params := map[string]string{proto.ParamCommand: "python job.py " + c.arguments, "n": "12"}
		cell := proto.Cell{Workload: proto.Workload{Name: "job", Params: params}, SeqLen: 256, Batch: 8}
		got := FindHiddenGrowth(cell, &proto.Steps{Loops: c.loops})
		if got.Argument != c.want || got.IsCertain != c.isCertain {
			t.Errorf("%s with %+v: got %+v, want %q", c.arguments, c.loops, got, c.want)
		}
	}
}

func TestARisingJobWhoseLoopsAreNotKnownMayHideGrowth(t *testing.T) {
	params := map[string]string{proto.ParamCommand: "python job.py sweep: --limit 2"}
	cell := proto.Cell{Workload: proto.Workload{Name: "job", Params: params}, SeqLen: 256, Batch: 8}
	if got := FindHiddenGrowth(cell, &proto.Steps{Rises: true}); got.Argument != "--limit 2" {
		t.Errorf("got %+v", got)
	}
}

func TestOnlyALongerLoopOutrunsTheArguments(t *testing.T) {
	params := map[string]string{proto.ParamCommand: "python job.py sweep: --max-steps 3 --pad"}
	cell := proto.Cell{Workload: proto.Workload{Name: "job", Params: params}, SeqLen: 256, Batch: 8}

	for risingSteps, want := range map[int]bool{2: false, 3: false, 4: false, 12: false, 13: true} {
		steps := &proto.Steps{Loops: []proto.Loop{{Steps: risingSteps, Rises: true}, {Steps: 9}}}
		if got := OutrunsArguments(cell, steps); got != want {
			t.Errorf("with %d rising steps: got %t, want %t", risingSteps, got, want)
		}
	}
}
