//go:build long

package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// copiedMask is an attention's mask, which is copied at uneven lengths to pad its rows.
type copiedMask struct{}

func (copiedMask) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	if size.SeqLen%8 == 0 {
		return size, 0
	}
	return size, proto.Bytes(size.Batch*size.SeqLen*(size.SeqLen/8*8+8)) << 14
}

func TestAModelThatForesawItsRunsIsNotOverruledWhereThePeakFalls(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Shape = copiedMask{}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 256], batch: [2, 4]"})
	r.WantTrusted("after the sweep", Sizes{64, 256, 4, []int{2, 3, 4}})
	answers := r.ToyAnswers()
	for length := 81; length < 256; length += 6 {
		a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 3})
		r.Must(err)
		if need := r.FindBoundary(proto.Cell{SeqLen: length, Batch: 3}); a.AllocatorCap > need+need/25 {
			t.Errorf("length %d needs %s, and gets %s", length, need.InMiB(), a.AllocatorCap.InMiB())
		}
	}
}

func TestAGuessedTensorGetsAnAllowanceUnlessItsSizeHasRun(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Shape = oneMoreTensor(func(length, _ int) int { return 2 + length*length%7 })
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 256], batch: [4]"})
	for length := 160; length <= 256; length++ {
		a, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 4})
		r.Must(err)
		hasRun := slices.ContainsFunc(r.Toy.Runs, func(run *Run) bool { return run.Cell.SeqLen == length })
		hasAllowance := slices.ContainsFunc(a.Margins, func(m sizing.Margin) bool {
			// It covers the tensor at its largest, and follows that size and not the boundary's.
			return m.Rule == sizing.Fragmentation && m.Bytes >= 8*proto.MiB && m.Bytes < a.Boundary/20
		})
		if hasAllowance == hasRun {
			t.Errorf("length %d has run: %t, and gets %v", length, hasRun, a.Margins)
		}
	}
}

func TestRunsThatGoUpAndDownGetMoreTestsUntilTheModelExplainsThem(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Shape = oneMoreTensor(func(length, _ int) int {
		if length%8 == 0 { // as the buffer of a reduction that works on vectors
			return length
		}
		return 0
	})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 128, 384]", Search: "certify: none"})
	r.WantTrusted("after the sweep", LengthsBetween(32, 384, 1))
	r.wantTight(LengthsBetween(129, 383, 2))
}
