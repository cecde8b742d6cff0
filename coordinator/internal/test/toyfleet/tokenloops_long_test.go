//go:build long

package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// decoder reads all of its text again for each new token. A shorter run is the start of a longer one, so the tensors
// of the shortest recording seem not to depend on the length, and the memory model scales the others far too much.
type decoder struct {
	// textBytes and scoreBytes are held for each token. The fewer textBytes, the more the model scales.
	textBytes, scoreBytes int
}

func (d decoder) run(t *tape, cell proto.Cell) {
	t.allocate(cell.Batch * cell.SeqLen * d.textBytes)
	var scores []allocator.Event
	for end := 1; end <= cell.SeqLen; end++ {
		next := t.allocate(cell.Batch * end * d.scoreBytes)
		t.free(t.allocate(int(32 * proto.MiB)))
		t.free(scores...)
		scores = []allocator.Event{next}
	}
}

// spikeBetween is a job that takes far more memory at some lengths.
type spikeBetween proto.Range

func (lengths spikeBetween) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	if lengths[0] <= size.SeqLen && size.SeqLen <= lengths[1] {
		return size, 600 * proto.MiB
	}
	return size, 0
}

func TestAPredictionFarAboveTheRunsIsTestedAndGivesWayToThem(t *testing.T) {
	t.Parallel()
	for name, loop := range map[string]decoder{
		"too large for the card": {textBytes: 8, scoreBytes: 400_000},
		"within the card":        {textBytes: 100_000, scoreBytes: 400_000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			r.Toy.Model = Model{Weights: 100 * proto.MiB, loop: loop}
			r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [20, 50, 80]"})
			r.WantTrusted("after the sweep", LengthsBetween(20, 80, 1))

			most := r.askToy(sim.Driver, 80).AllocatorCap * 3 / 2
			caps := r.ToyAnswers().Caps(answer.AllDrivers)
			for length := 20; length <= 80; length++ {
				quota := r.askToy(sim.Driver, length).AllocatorCap
				piece, _ := PieceAt(caps, facts.Size{SeqLen: length, Batch: 1})
				if formula := piece.Bytes(length, 1); max(quota, formula) > most {
					t.Fatalf("length %d gets %s, and %s from the formula", length, quota.InMiB(), formula.InMiB())
				}
			}
		})
	}
}

func TestALoopKeepsItsHighAnswersAtASpike(t *testing.T) {
	t.Parallel()
	for name, spike := range map[string]spikeBetween{
		"that was swept":        {45, 55},
		"that a test run finds": {28, 40},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			r.Toy.Model = Model{Weights: 100 * proto.MiB, Shape: spike, loop: decoder{100_000, 400_000}}
			r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [20, 50, 80]"})
			r.Survey("after the sweep", LengthsBetween(20, 80, 1))

			for length := spike[0]; length <= spike[1]; length++ {
				tensors := r.Toy.TensorsIn(proto.Cell{SeqLen: length, Batch: 1})
				if quota := r.askToy(sim.Driver, length).AllocatorCap; quota < tensors {
					t.Errorf("length %d gets %s, for tensors of %s", length, quota.InMiB(), tensors.InMiB())
				}
			}
		})
	}
}

// chunkedReader attends to a growing prefix of its text, a few tokens at a time. Its fragmentation swings by a third
// between nearby sizes.
type chunkedReader struct{}

func (chunkedReader) run(t *tape, cell proto.Cell) {
	const chunk, tokenBytes = 4, 766_963
	t.allocate(cell.Batch * cell.SeqLen * 8)
	for start := 0; start < cell.SeqLen; start += chunk {
		end := min(cell.SeqLen, start+chunk)
		scores := t.allocate(cell.Batch * (end - start) * end * tokenBytes / 4)
		t.free(t.allocate(int(32 * proto.MiB)))
		t.allocate(cell.Batch * (end - start) * tokenBytes)
		t.free(scores)
	}
	t.allocate(cell.Batch * cell.SeqLen * tokenBytes)
}

func TestARefutedModelIsNotBelievedWhereItIsLowEither(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Model = Model{Weights: 44 * proto.MiB, loop: chunkedReader{}}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [36, 75, 115], batch: [1, 4]"})

	answers := r.ToyAnswers()
	for batch := 2; batch <= 4; batch++ {
		for length := 39; length <= 115; length += 4 {
			a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: batch})
			r.Must(err)
			limit := allocator.Limit{Cap: int64(a.AllocatorCap)}
			if passes, _ := r.Toy.Passes(proto.Cell{SeqLen: length, Batch: batch}, 0, limit); !passes || !a.Trusted {
				t.Errorf("length %d at batch %d gets %s, with the warnings %q", length, batch, a.Quota, a.Warnings())
			}
		}
	}
}

func TestARefutedModelDoesNotComeBackAsAMarginForUnevenSteps(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Model = Model{Weights: 100 * proto.MiB, loop: decoder{textBytes: 100_000, scoreBytes: 400_000}}
	r.SweepCommand("python job.py {seq_len} sweep: --pad", "seq_len: [20, 50, 80]")

	most := 2 * r.askCommand(80).AllocatorCap
	for _, length := range []int{27, 42, 66} {
		if got := r.askCommand(length); got.AllocatorCap > most {
			t.Errorf("length %d gets %s with %v, want at most %s", length, got.AllocatorCap, got.Margins, most)
		}
	}
}
