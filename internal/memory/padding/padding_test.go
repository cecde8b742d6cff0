package padding

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

// peakAt is the memory of a model with 10 GiB of weights and quadratic activations.
func peakAt(seqLen int) int64 { return 10<<30 + 10_000*int64(seqLen*seqLen) }

func fitRuns(t *testing.T, padTo int, lengths ...int) fit.Model {
	t.Helper()
	var points []fit.Point
	for _, seqLen := range lengths {
		padded := (seqLen + padTo - 1) / padTo * padTo
		points = append(points, fit.Point{SeqLen: seqLen, Batch: 1, Reserved: peakAt(padded), Rounding: 5 << 20})
	}
	models, err := fit.Fit(points, fit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return models[0]
}

func TestStepsAreToldFromSmoothGrowth(t *testing.T) {
	lengths := []int{10, 20, 100, 200, 300, 500, 750, 1000}
	if IsLikely(fitRuns(t, 1, lengths...)) {
		t.Error("a model that does not pad is said to")
	}
	if !IsLikely(fitRuns(t, 256, lengths...)) {
		t.Error("padding to multiples of 256 is not noticed")
	}
}

func TestNextLength(t *testing.T) {
	m := fitRuns(t, 256, 256, 512, 768, 1024)
	for seqLen, want := range map[int]int{100: 256, 256: 0, 257: 512, 512: 0, 600: 768, 1024: 0, 2000: 0} {
		next, found := NextLength(m, seqLen)
		if found != (want > 0) || (found && next != want) {
			t.Errorf("after %d comes %d (%t), want %d", seqLen, next, found, want)
		}
	}
	m.Measured = nil
	if next, found := NextLength(m, 600); !found || next != 1024 {
		t.Errorf("without a list of runs, the next length is %d (%t), want the longest", next, found)
	}
}
