package toyfleet

import (
	"context"
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/settling"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// trainUntil gives the job's recordings training steps of the full length, and a verdict for each length.
func trainUntil(r *Rig, verdict func(length int) proto.Settling) *Rig {
	describe := reachUpTo(r, 1<<20).Toy.Spoil
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		describe(task, result)
		if steps := result.Evidence.Steps; steps != nil {
			steps.Settling = verdict(task.Cell.SeqLen)
		}
	}
	return r
}

func TestAJobThatTrainsForTooFewStepsIsNotTrusted(t *testing.T) {
	t.Parallel()
	for verdict, words := range map[proto.Settling]string{
		proto.Unsettled:    "ended before a whole training step ran",
		proto.NeverStepped: "never took a step",
	} {
		// A longer input leaves fewer batches in the data.
		r := trainUntil(NewToyRig(t, sim.Driver), func(length int) proto.Settling {
			if length > 50 {
				return verdict
			}
			return proto.Settled
		})
		id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]"})

		wantTrust(r, ofLength(40))
		wantDoubt(r, ofLength(60), warning.FellShort, words)
		wantDoubt(r, ofLength(64), warning.FellShort, words)
		wantStanding(r, id, "sweep more steps")
	}
}

// trainingTraces has the same trace under every digest: some steps of a model with Adam.
type trainingTraces struct {
	weights proto.Bytes
	steps   int
	err     error
	reads   int
}

func (s *trainingTraces) GetTrace(context.Context, proto.Digest) ([]allocator.Event, trace.Meta, error) {
	s.reads++
	t := new(tape)
	sizes := []int{int(s.weights / 2), int(s.weights / 4), int(s.weights / 4)}
	for _, size := range sizes {
		t.allocate(size)
	}

	for step := range s.steps {
		activations := t.allocate(int(s.weights) * 3)
		first, second, third := t.allocate(sizes[2]), t.allocate(sizes[1]), t.allocate(sizes[0])
		t.free(activations)
		if step == 0 {
			for _, size := range sizes {
				t.allocate(size)
				t.allocate(size)
			}
		}
		t.free(first)
		t.free(second)
		t.free(third)
	}
	return t.events, trace.Meta{}, s.err
}

func TestTrainingThatTheLastReleaseRecordedIsJudgedOnce(t *testing.T) {
	t.Parallel()
	for steps := 1; steps <= 2; steps++ {
		r := trainUntil(NewToyRig(t, sim.Driver), func(int) proto.Settling { return proto.Settled })
		r.Must(r.SetMember("old", LastReleaseFormat)) // it keeps the verdicts from being stored
		r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]"})
		traces := &trainingTraces{weights: r.Toy.Weights, steps: steps}
		judge := settling.Judge{Registry: preparing{r}, Traces: traces}
		r.Must(judge.Round(t.Context()))
		if traces.reads > 0 {
			t.Fatal("traces were read before their verdicts could be stored")
		}
		wantTrust(r, ofLength(40))

		r.Must(r.SetMember("old", LastReleaseFormat+1))
		traces.err = errors.New("the store is down")
		if judge.Round(t.Context()) == nil {
			t.Fatal("a store that is down was taken for a verdict")
		}
		traces.err = nil
		r.Must(judge.Round(t.Context()))
		if steps == 1 {
			wantDoubt(r, ofLength(40), warning.FellShort, "seems to end")
			wantDoubt(r, ofLength(48), warning.FellShort, "seems to end")
		} else {
			wantTrust(r, ofLength(40))
		}

		traces.reads = 0
		next := settling.Judge{Registry: preparing{r}, Traces: traces}
		r.Must(next.Round(t.Context()))
		if traces.reads > 0 {
			t.Errorf("the next leader read %d traces again", traces.reads)
		}
	}
}

// preparing proposes commands to a rig's registry as a leader does.
type preparing struct{ rig *Rig }

func (p preparing) View() registry.View { return p.rig.Replica.View() }

func (p preparing) Propose(ctx context.Context, command registry.Command) (registry.Reply, error) {
	command, err := p.View().Prepare(command)
	if err != nil {
		return registry.Reply{}, err
	}
	return p.rig.Replica.Propose(ctx, command)
}
