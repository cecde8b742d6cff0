package family

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// Limits beyond which an estimate is refused.
const (
	// maxGuessedShare is the part of the growing memory that may follow no formula.
	maxGuessedShare = 0.2
	// maxExtraShare is the part of the growth that may come from more tensors rather
	// than larger ones. Two runs cannot tell that from a change of kernel, and get more room.
	maxExtraShare      = 0.02
	maxExtraShareOfTwo = 0.2
	// maxPeakShortfall is how far the model may stay below a run that it was built from.
	maxPeakShortfall = 0.02
)

// nameVariable says what differs between the recordings.
func (e *estimator) nameVariable() string {
	switch m := findLinear(e.monomials); {
	case m.l == 0:
		return "the batch size"
	case m.b == 0:
		return "the length"
	}
	return "length and batch size"
}

// checkTensorCount refuses a job that keeps a tensor for each sample or position.
// The model has the template's number of tensors, so it would predict too little.
func (e *estimator) checkTensorCount() error {
	smallest, next := e.overlays[0], e.overlays[len(e.overlays)-2]
	if next.extraShare > maxExtraShare && smallest.extraCount > next.extraCount || len(e.overlays) == 2 && next.extraShare > maxExtraShareOfTwo {
		return fmt.Errorf("%w: the number of tensors grows with %s (%d more are alive at %v than at %v), as in a loop over samples, tokens or chunks",
			ErrSequencesDiffer, e.nameVariable(), smallest.extraCount, e.base, smallest.cell)
	}
	return nil
}

// checkGrowth refuses recordings in which nothing grows, or in which too much is
// guessed at the moment when the growing tensors hold most.
func (e *estimator) checkGrowth() error {
	formula := func(i int) int32 { return e.sizeOf[e.tensors[i].from] }
	growing := sumLive(e.tensors, func(i int) int64 {
		return e.tensors[i].size * int64(min(e.sizes[formula(i)].leading().degree(), 1))
	})
	peak := slices.Index(growing, slices.Max(growing))
	if growing[peak] == 0 {
		return e.checkWorkspaceGrowth()
	}
	guessed, largest := int64(0), -1
	for i, t := range e.tensors[:peak+1] {
		if k := formula(i); t.to > e.tensors[peak].from && e.fits[k].quality == fitGuessed && e.sizes[k].leading().degree() > 0 {
			if guessed += t.size; largest < 0 || t.size > e.tensors[largest].size {
				largest = i
			}
		}
	}
	if float64(guessed) > maxGuessedShare*float64(growing[peak]) {
		return e.describeIrregular(e.fits[formula(largest)].samples)
	}
	return nil
}

// checkWorkspaceGrowth is checkGrowth for a job in which only short-lived blocks change.
func (e *estimator) checkWorkspaceGrowth() error {
	var largest *sizeFit
	for i := range e.fits {
		f := &e.fits[i]
		if (f.quality == fitGuessed || e.sizes[i].leading().degree() > 0) && (largest == nil || slices.Max(f.sizes) > slices.Max(largest.sizes)) {
			largest = f
		}
	}
	switch {
	case largest == nil:
		return fmt.Errorf("%w: no allocation grows with %s; check that the job uses the value", ErrNotPolynomial, e.nameVariable())
	case largest.quality == fitGuessed:
		return e.describeIrregular(largest.samples)
	}
	return nil
}

func (e *estimator) describeIrregular(s samples) error {
	var seen []string
	for i, c := range s.cells {
		seen = append(seen, fmt.Sprintf("%d bytes at %v", s.sizes[i], c))
	}
	switch {
	case len(seen) == 1:
		return fmt.Errorf("%w: a tensor of %s is missing from the smaller runs; record the same job at larger values", ErrSequencesDiffer, seen[0])
	case len(e.overlays) == 2:
		return fmt.Errorf("%w: a tensor has %s, which is not in proportion to %s; check the values, or record a third run", ErrTooFewTraces, strings.Join(seen, " and "), e.nameVariable())
	}
	return fmt.Errorf("%w: one tensor has %s; check the values, and pad inputs of varying shape to the largest", ErrNotPolynomial, strings.Join(seen, "; "))
}

// checkPeaks refuses a model that misses memory which a smaller run held.
func (e *estimator) checkPeaks() error {
	for _, o := range e.overlays {
		sizes, err := e.sizesAt(o.cell)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotPolynomial, err)
		}
		peak := slices.Max(sumLive(e.tensors, func(i int) int64 { return sizes[e.sizeOf[e.tensors[i].from]] }))
		if float64(peak+caching.RoundLarge) < (1-maxPeakShortfall)*float64(o.peak) {
			return fmt.Errorf("%w: the run at %v holds %d MiB, but scaling down the run at %v gives %d MiB; record the same steps in every run",
				ErrSequencesDiffer, o.cell, o.peak>>20, e.base, peak>>20)
		}
	}
	return nil
}
