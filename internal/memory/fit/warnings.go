package fit

import (
	"fmt"
	"slices"
)

// farMiss is a residual that nobody would plan with.
const farMiss = 0.05

// farAbove is a ratio of a peak to the fit that repeats of one run do not reach.
const farAbove = 1.25

// Size is a length and a batch size.
type Size struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
}

// WithFailures returns the model with the sizes at which runs ran out of memory, for Warning to name.
func (m Model) WithFailures(sizes []Size) Model {
	sizes = slices.Clone(sizes)
	slices.SortFunc(sizes, func(a, b Size) int {
		return compareSizes(Measured{SeqLen: a.SeqLen, Batch: a.Batch}, Measured{SeqLen: b.SeqLen, Batch: b.Batch})
	})
	sizes = slices.Compact(sizes)
	m.Failures = sizes[:min(len(sizes), mostMeasured)]
	return m
}

// Warning returns the strongest reason to doubt the upper bound at a size, or "" if there is none.
func (m Model) Warning(seqLen, batch int) string {
	n := m.findNeighbours(seqLen, batch)
	if failed, found := m.findFailure(seqLen, batch); found {
		return fmt.Sprintf("a run of length %d at batch %d ran out of memory, "+
			"so this size may not fit that card either", failed.SeqLen, failed.Batch)
	}
	if m.fallsBetween(n) {
		return fmt.Sprintf("the %s peak seems to fall between %s at L%d B%d and %s at L%d B%d, as when a model starts "+
			"to save memory; the answer assumes that it keeps growing until then, so measure this size",
			m.Target, inUnits(n.smaller.middle()), n.smaller.SeqLen, n.smaller.Batch,
			inUnits(n.larger.middle()), n.larger.SeqLen, n.larger.Batch)
	}
	if run, found := m.findHighNeighbour(n); found {
		return fmt.Sprintf("a run that was not fitted took %s at L%d B%d, which is far above the fit; "+
			"this size may need more too, so measure it", inUnits(run.middle()), run.SeqLen, run.Batch)
	}
	if m.ResidualMaxRel < farMiss {
		return ""
	}
	text := m.Misses()
	if text == "" { // the model was stripped to its terms
		text = fmt.Sprintf("the fitted formula misses a measured %s peak by %.1f %%", m.Target, 100*m.ResidualMaxRel)
	}
	text += "; predictions between the measured lengths are unreliable"
	if m.Unlisted == nil && m.unlistedExcess().Inside > 0 {
		text += "; these coefficients do not list all their runs, so fit the runs again for a closer answer"
	}
	return text
}

// findHighNeighbour returns a run that was not fitted, and took far more than the fit gives, between two fitted sizes.
func (m Model) findHighNeighbour(n neighbours) (Measured, bool) {
	if n.smaller == nil || n.larger == nil || n.smaller == n.larger {
		return Measured{}, false
	}
	for _, run := range m.Others {
		isBetween := run.isAtLeast(n.smaller.SeqLen, n.smaller.Batch) && run.isAtMost(n.larger.SeqLen, n.larger.Batch)
		if isBetween && m.excessOf(run) > farAbove {
			return run, true
		}
	}
	return Measured{}, false
}

// findFailure returns a size, no larger than the given one, that ran out of memory.
// It does not count if a run between the two has passed.
func (m Model) findFailure(seqLen, batch int) (Size, bool) {
	for _, failed := range m.Failures {
		if failed.SeqLen > seqLen || failed.Batch > batch {
			continue
		}
		isBetween := func(run Measured) bool {
			return run.isAtLeast(failed.SeqLen, failed.Batch) && run.isAtMost(seqLen, batch)
		}
		if !slices.ContainsFunc(m.Measured, isBetween) {
			return failed, true
		}
	}
	return Size{}, false
}
