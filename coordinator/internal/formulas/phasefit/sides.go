package phasefit

import (
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// fewestLengthsOfSide is one more than a sum with a square passes through by itself.
const fewestLengthsOfSide = 4

// FitSides fits each side of a job's jumps by itself, since the largest of some sums cannot step. sides has a box of
// sizes for each. It returns nothing unless each has enough samples, and all are clearly closer than the whole fit.
func FitSides(job Job, sides []proto.Domain, whole proto.Fit) (fits []proto.Fit) {
	if whole.MaxError <= Tolerance {
		return nil
	}
	for _, domain := range sides {
		part := job
		part.Samples = lists.Keep(job.Samples, func(s Sample) bool { return domain.Contains(s.SeqLen, s.Batch) })
		if len(part.lengths()) < fewestLengthsOfSide {
			return nil
		}
		fit, _ := Fit(part)
		if fit.MaxError > clearlyLess*whole.MaxError {
			return nil
		}
		fit.RunsOnly = fit.RunsOnly || whole.RunsOnly
		fits = append(fits, fit)
	}
	return fits
}
