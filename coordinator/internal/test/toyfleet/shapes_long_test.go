//go:build long

package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// oneMoreTensor gives the toy job a tensor of so many MiB at each size.
type oneMoreTensor func(length, batch int) int

func (f oneMoreTensor) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	return size, proto.Bytes(f(size.SeqLen, size.Batch)) * proto.MiB
}

func TestNoAnswerIsTooLowForAPaddedBatch(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Shape = oneMoreTensor(func(length, batch int) int { return 4 * length * ((batch + 7) / 8 * 8) })
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 64, 128], batch: [1, 4, 16]"})
	r.WantTrusted("after the sweep", Sizes{32, 128, 16, []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}})
}

func TestNoAnswerIsTooLowWhereRunsGoUpAndDown(t *testing.T) {
	t.Parallel()
	for _, divisor := range []int{2, 4, 16} {
		for _, isAtMultiples := range []bool{true, false} {
			t.Run(fmt.Sprint(divisor, " ", isAtMultiples), func(t *testing.T) {
				r := NewToyRig(t, sim.Driver)
				r.Toy.Shape = oneMoreTensor(func(length, _ int) int {
					if (length%divisor == 0) == isAtMultiples {
						return 2 * length
					}
					return 0
				})
				r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 256]", Search: "certify: none"})
				r.Survey("after the sweep", LengthsBetween(64, 256, 1))
				answers := r.ToyAnswers()
				for length := 64; length <= 256; length++ {
					a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 1})
					r.Must(err)
					if a.UpperBound {
						t.Fatalf("length %d is said to need at most %s, and maybe much less", length, a.Boundary)
					}
				}
			})
		}
	}
}

// A run under an answer may have as much noise as any of the sweep's own runs.
func TestAnswersCoverTheNoiseThatASweepHasSeen(t *testing.T) {
	t.Parallel()
	for trial := range 8 {
		t.Run(fmt.Sprint(trial), func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			for range 37 * trial {
				r.Random.Int64()
			}
			r.Toy.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(31)) * MostNoise / 30 }
			r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 80]"})
			r.Toy.Noise = nil
			for _, run := range r.Toy.Runs {
				r.Toy.Weights = max(r.Toy.Weights, run.Weights)
			}
			r.WantTrusted("with the most noise of any run", LengthsBetween(40, 80, 1))
			answers := r.ToyAnswers()
			for length := 40; length <= 80; length++ {
				a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 1})
				r.Must(err)
				if a.Basis == answer.BasisNeighbour {
					t.Fatalf("the memory model is not used at length %d: %v", length, a.Messages())
				}
			}
		})
	}
}
