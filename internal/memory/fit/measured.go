package fit

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Measured is what the runs of one length and batch peaked at, rounding included.
type Measured struct {
	SeqLen int   `json:"seq_len"`
	Batch  int   `json:"batch"`
	Lo     int64 `json:"lo"`
	Hi     int64 `json:"hi"`
}

func (run Measured) middle() float64 { return (float64(run.Lo) + float64(run.Hi)) / 2 }

func (run Measured) isAt(seqLen, batch int) bool { return run.SeqLen == seqLen && run.Batch == batch }

func (run Measured) isAtMost(seqLen, batch int) bool {
	return run.SeqLen <= seqLen && run.Batch <= batch
}

func (run Measured) isAtLeast(seqLen, batch int) bool {
	return run.SeqLen >= seqLen && run.Batch >= batch
}

// compareSizes orders runs by their number of tokens, and then by length.
func compareSizes(a, b Measured) int {
	return cmp.Or(cmp.Compare(a.SeqLen*a.Batch, b.SeqLen*b.Batch), cmp.Compare(a.SeqLen, b.SeqLen))
}

// Excess is the largest ratio of a run's peak to the sum of the terms, for runs inside and outside a model's domain.
// It is 0 where there are no such runs.
type Excess struct {
	Inside  float64 `json:"inside,omitempty"`
	Outside float64 `json:"outside,omitempty"`
}

const (
	// mostMeasured is how many sizes each of a model's lists of runs holds.
	mostMeasured = 256
	// alike is how far a peak may lie above that of a longer run, or a new run above
	// one of the same length: run-to-run noise of the allocator is a part of it.
	alike = 0.05
	// mostShortfall is the most by which a sum of terms is taken to lie below a run, as a share of its peak.
	// A residual of 100 % or more sets no limit of its own.
	mostShortfall = 0.9
)

// measuredOf sums up sorted points by size. It skips those that are predicted or whose peak is 0.
func measuredOf(points []Point, peak func(Point) int64) []Measured {
	var out []Measured
	for _, p := range points {
		v := peak(p)
		if v <= 0 || p.Predicted {
			continue
		}
		lo, hi := max(0, v-p.Rounding), v+p.Rounding
		if n := len(out); n > 0 && out[n-1].isAt(p.SeqLen, p.Batch) {
			out[n-1].Lo, out[n-1].Hi = min(out[n-1].Lo, lo), max(out[n-1].Hi, hi)
			continue
		}
		out = append(out, Measured{p.SeqLen, p.Batch, lo, hi})
	}
	return out
}

// Covering returns the model with its upper bounds raised to the peaks of more runs, such as those that could not be
// fitted. The terms stay as they are. A run also counts with its smaller kinds of peak, which the target includes.
func (m Model) Covering(points []Point) Model {
	others := slices.Clone(m.Others)
	m.Others = nil // those may lose their place, so they vouch for no other run
	for _, run := range measuredOf(sorted(points), func(p Point) int64 { return p.leastPeak(m.Target) }) {
		if run.Hi > m.highestRun(run.SeqLen, run.Batch) {
			others = append(others, run)
		}
	}
	slices.SortStableFunc(others, func(a, b Measured) int { return cmp.Compare(m.excessOf(b), m.excessOf(a)) })
	listed := min(len(others), mostMeasured)
	unlisted := m.unlistedExcess()
	for _, run := range others[listed:] {
		if m.Domain.Contains(run.SeqLen, run.Batch) {
			unlisted.Inside = max(unlisted.Inside, m.excessOf(run))
		} else {
			unlisted.Outside = max(unlisted.Outside, m.excessOf(run))
		}
	}
	m.Others = slices.Clone(others[:listed])
	m.Unlisted = &unlisted
	return m
}

// excessOf returns the ratio of a run's peak to the sum of the terms.
func (m Model) excessOf(run Measured) float64 {
	return float64(run.Hi) / float64(max(1, m.value(run.SeqLen, run.Batch)))
}

// unlistedExcess returns how far the runs that the model does not list may lie above its terms. Models of releases up
// to 0.8.0, and those that were stripped to their terms, tell that only through their residuals.
func (m Model) unlistedExcess() Excess {
	if m.Unlisted != nil {
		return *m.Unlisted
	}
	excessFor := func(residual float64) float64 { return 1 / (1 - min(residual, mostShortfall)) }
	var excess Excess
	if len(m.Measured) == 0 || len(m.Measured) < m.Points {
		excess.Inside = excessFor(m.ResidualMaxRel)
	}
	if m.OutsideRel > 0 {
		excess.Outside = excessFor(m.OutsideRel)
	}
	return excess
}

// highestRun returns the highest peak of the listed runs that are no larger than the given size, or 0.
func (m Model) highestRun(seqLen, batch int) int64 {
	var peak int64
	for _, list := range [][]Measured{m.Measured, m.Others} {
		for _, run := range list {
			if run.isAtMost(seqLen, batch) {
				peak = max(peak, run.Hi)
			}
		}
	}
	return peak
}

// neighbours are the fitted runs around a size. A run of that very size is both the smaller and the larger one.
type neighbours struct {
	// smaller and larger are the nearest runs, or nil.
	smaller, larger *Measured
	// lowestLarger is the larger run with the lowest peak.
	lowestLarger *Measured
}

func (m Model) findNeighbours(seqLen, batch int) (n neighbours) {
	for i := range m.Measured {
		run := &m.Measured[i]
		if run.isAtMost(seqLen, batch) && (n.smaller == nil || compareSizes(*run, *n.smaller) > 0) {
			n.smaller = run
		}
		if !run.isAtLeast(seqLen, batch) {
			continue
		}
		if n.larger == nil || compareSizes(*run, *n.larger) < 0 {
			n.larger = run
		}
		if n.lowestLarger == nil || run.Hi < n.lowestLarger.Hi {
			n.lowestLarger = run
		}
	}
	return n
}

// plausibleRange returns the range that the neighbouring runs leave for a peak: not much less than they took, and not
// much more than a larger run. That run counts with the highest peak up to its size, in case the peaks fall.
func (m Model) plausibleRange(n neighbours) (least, most float64) {
	most = math.Inf(1)
	if n.smaller != nil {
		least = float64(n.smaller.Lo) * (1 - alike)
	}
	if n.larger != nil {
		least = min(least, float64(n.larger.Lo)*(1-alike))
		most = float64(m.highestRun(n.lowestLarger.SeqLen, n.lowestLarger.Batch)) * (1 + alike)
	}
	return least, most
}

// expectedPeak corrects the sum of the terms by the runs. At a size that was run, it is what was measured.
func (m Model) expectedPeak(seqLen, batch int, sum float64) float64 {
	n := m.findNeighbours(seqLen, batch)
	least, most := m.plausibleRange(n)
	if n.smaller != nil && n.smaller.isAt(seqLen, batch) {
		least = n.smaller.middle()
		most = float64(n.smaller.Hi)
	}
	return max(least, min(sum, most))
}

// lowerBound corrects the lower end of an interval by the runs.
func (m Model) lowerBound(seqLen, batch int, bound float64) float64 {
	least, _ := m.plausibleRange(m.findNeighbours(seqLen, batch))
	return max(least, bound)
}

// upperBound corrects the upper end of an interval by the runs. The result is never below a run of this size, nor
// below a listed run of a smaller one.
func (m Model) upperBound(seqLen, batch int, bound float64) float64 {
	n := m.findNeighbours(seqLen, batch)
	_, most := m.plausibleRange(n)
	sum := float64(m.value(seqLen, batch))
	if n.larger != nil { // a curve that passes below a run is too low next to it as well
		excess := m.excessOf(*n.larger)
		if n.smaller != nil {
			excess = max(excess, m.excessOf(*n.smaller))
		}
		bound = max(bound, min(sum*excess, float64(m.highestRun(n.larger.SeqLen, n.larger.Batch))))
	}
	bound = min(bound, most)
	if m.fallsBetween(n) {
		bound = max(bound, continueGrowth(m.listBoundsUpTo(*n.smaller), seqLen, batch)*(1+alike))
	}
	unlisted := m.unlistedExcess()
	if !m.Domain.Contains(seqLen, batch) {
		bound = max(bound, sum*unlisted.Outside)
	}
	return max(bound, sum*unlisted.Inside, float64(m.highestRun(seqLen, batch)))
}

// Flat reports whether a target's peaks do not grow at all where lengths do: a pool
// was taken ahead (vLLM, JAX), and says nothing of what the runs need.
func Flat(points []Point, t Target) bool {
	var lengths []int
	least, most, rounding := int64(math.MaxInt64), int64(0), int64(0)
	for _, p := range points {
		if v := p.peak(t); v > 0 {
			lengths = append(lengths, p.SeqLen)
			least, most, rounding = min(least, v), max(most, v), max(rounding, p.Rounding)
		}
	}
	slices.Sort(lengths)
	lengths = slices.Compact(lengths)
	return len(lengths) >= 3 && lengths[len(lengths)-1] >= 2*lengths[0] && most-least <= max(most/500, 2*rounding)
}

// Misses says by how much the terms miss the point that they explain worst; empty
// where that is less than a hundredth.
func (m Model) Misses() string {
	if m.ResidualMaxRel <= misfit || m.Worst.SeqLen == 0 {
		return ""
	}
	return fmt.Sprintf("the fitted formula misses a measured %s peak by %.1f %%: %s at L%d B%d, where it gives %s", m.Target, 100*m.ResidualMaxRel,
		inUnits(float64(m.Worst.Measured)), m.Worst.SeqLen, m.Worst.Batch, inUnits(float64(m.Worst.Predicted)))
}
