package fit

import (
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

const (
	// mostMeasured is how many cells a model remembers; with more the terms know
	// as much themselves.
	mostMeasured = 32
	// alike is how far a peak may lie above that of a longer run, or a new run above
	// one of the same length: run-to-run noise of the allocator is a part of it.
	alike = 0.05
)

// measuredOf sums up sorted points for a target.
func measuredOf(points []Point, t Target) []Measured {
	var out []Measured
	for _, p := range points {
		v := p.peak(t)
		if v == 0 {
			continue
		}
		lo, hi := max(0, v-p.Rounding), v+p.Rounding
		if n := len(out); n > 0 && out[n-1].SeqLen == p.SeqLen && out[n-1].Batch == p.Batch {
			out[n-1].Lo, out[n-1].Hi = min(out[n-1].Lo, lo), max(out[n-1].Hi, hi)
			continue
		}
		out = append(out, Measured{p.SeqLen, p.Batch, lo, hi})
	}
	return spread(out, mostMeasured)
}

// witnessed is what measured runs say of a length and batch: no less than a shorter
// and smaller run took, no more than a longer and larger one. Where the runs do not
// agree on that, they say nothing.
func (m Model) witnessed(seqLen, batch int) (least, most float64) {
	least, most = 0, math.Inf(1)
	for _, w := range m.Measured {
		if w.SeqLen <= seqLen && w.Batch <= batch {
			least = max(least, float64(w.Lo)*(1-alike))
		}
		if w.SeqLen >= seqLen && w.Batch >= batch {
			most = min(most, float64(w.Hi)*(1+alike))
		}
	}
	if least > most {
		return 0, math.Inf(1)
	}
	return least, most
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
