package toyfleet

import (
	"cmp"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func (r *Rig) askCommand(length int) answer.Recommendation {
	r.T.Helper()
	a := r.FullAdviser()
	a.Now = r.Now
	subject := answer.Subject{Workload: Command, Driver: sim.Driver}
	found, err := a.Recommend(answer.Question{Subject: subject, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator})
	r.Must(err)
	return found
}

// writeTokens lets the toy job write 12 tokens for each of 2 prompts.
func writeTokens(r *Rig) {
	loops := []proto.Loop{{Steps: 12, Rises: true, WritesTokens: true}, {Steps: 2}}
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
		result.Evidence.Steps = &proto.Steps{Rises: true, Loops: loops}
	}
}

func TestArgumentsForASweepBringTheMarginForUnevenSteps(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
		result.Evidence.Meters.Weights = new(r.Toy.Weights)
	}
	r.SweepCommand("python job.py {seq_len} --quick", "seq_len: [32, 48]")
	without := r.askCommand(40).Quota

	r.SweepCommand("python job.py {seq_len} sweep: --quick", "seq_len: [32, 48]")
	got := r.askCommand(40)
	wantMarginForSteps(t, got, without)
	if !got.WarningList().Trusted() {
		t.Errorf("it has the warnings %q", got.Warnings())
	}
}

func TestASweepMayHaveFewerPromptsButNotFewerTokens(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	writeTokens(r)
	id := r.SweepCommand("python job.py {seq_len} --tokens 500 sweep: --limit 2 --tokens 12", "seq_len: [32, 48]")
	for _, length := range []int{32, 40} {
		if got := r.askCommand(length); !got.WarningList().Doubts().Has(warning.HidesGrowth) {
			t.Errorf("length %d has only %q", length, got.Warnings())
		}
	}
	wantStanding(r, id, "--tokens 12")

	id = r.SweepCommand("python job.py {seq_len} --tokens 12 sweep: --limit 2", "seq_len: [32, 48]")
	if got := r.askCommand(40).WarningList(); !got.Trusted() || !got.Has(warning.RisesWithSteps) {
		t.Errorf("with fewer prompts: %q", got.Messages())
	}
	wantStanding(r, id, "are trusted")
}

func TestAnEvaluationThatHasTheSweepsNumberOfStepsByChanceIsTrusted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		evaluated map[int]int // steps, by length
		isTrusted bool
	}{
		"it takes more at another size":  {map[int]int{32: 13, 48: 4}, true},
		"it takes fewer at another size": {map[int]int{32: 4, 48: 2}, false},
	} {
		r := NewToyRig(t, sim.Driver)
		r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
			evaluation := proto.Loop{Steps: cmp.Or(c.evaluated[task.Cell.SeqLen], 4), Rises: true}
			result.Evidence.Steps = &proto.Steps{Rises: true, Loops: []proto.Loop{evaluation, {Steps: 9}}}
		}
		r.SweepCommand("python job.py {seq_len} sweep: --max-steps 3", "seq_len: [32, 48]")

		if got := r.askCommand(40); got.WarningList().Has(warning.HidesGrowth) == c.isTrusted {
			t.Errorf("%s: the warnings are %q", name, got.Warnings())
		}
	}
}
