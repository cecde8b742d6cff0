package envelope

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostFormulas is how many formulas a group has for one target. The edge of Vouched may add as many again,
	// and Regions add their own.
	mostFormulas = 12
	// cutsPerAxis is how many evenly spaced cuts of a part are tried, along the lengths and along the batch sizes.
	cutsPerAxis = 15
	// A sampled part keeps at least this many points. Where boundaries jump, about one size in a
	// hundred may need much more than its neighbours, and a smaller sample would miss all of them.
	fewestPoints, fewestNoisyPoints = 16, 150
	// fullSample is how many points a final part needs to do without the allowance for a sparse sample.
	fullSample = 2 * fewestNoisyPoints
	// A cut must lower the excess by leastGain in the part that it cuts, and by a tenth of that over the whole range.
	leastGain = 0.004
	// After tilePart, a further cut must lower the excess of the whole range by this much. That happens
	// where the boundary jumps within a strip.
	leastGainAfterTiling = 0.005
	// The most used domain is cut first while its excess is above these. With the margins, they make 4 % and 10 %.
	mostUsedExcess, mostUsedExcessInChunks = 0.025, 0.08
	// meanWeight is how much a formula's mean excess counts, where its largest excess counts 1.
	meanWeight = 10
)

// chooseShape returns the terms that all formulas of the group may have. If the job's tensors are not known,
// a higher power of the length is allowed only if it explains the boundaries much better.
func (s *survey) chooseShape(parts []part) fit.EnvelopeOptions {
	shape := fit.EnvelopeOptions{LeastFixed: int64(s.Fixed), MaxPower: s.MaxPower, MeanWeight: meanWeight}
	if s.MaxPower > 0 {
		return shape
	}
	best, lowest := shape, math.Inf(1)
	for shape.MaxPower = 1; shape.MaxPower <= 3; shape.MaxPower++ {
		total := 0.0
		for _, p := range parts {
			total += excess(p.bounds(), shape) / float64(len(parts))
		}
		if total < 0.8*lowest-leastGain {
			best, lowest = shape, total
		}
	}
	return best
}

// excess returns how far an envelope lies above its bounds, as a weighted average of the mean and the worst.
func excess(bounds []fit.Bound, shape fit.EnvelopeOptions) float64 {
	_, worst, mean := shape.Fit(bounds)
	return (worst + meanWeight*mean) / (1 + meanWeight)
}

// weight returns how much a domain counts. All lengths count the same, and so does each doubling of the batch size.
func weight(d proto.Domain) float64 {
	return float64(width(d.SeqLen)) * math.Log(float64(d.Batch[1]+1)/float64(d.Batch[0]))
}

// cut is a way to split a part in two, with the weighted excess that it saves.
type cut struct {
	halves []part
	gain   float64
}

// split makes the cut that saves most until there are enough parts, or no cut is worth another formula.
// Where boundaries jump, a sampled part keeps at least fewest points.
func (s *survey) split(parts []part, shape fit.EnvelopeOptions, fewest int) []part {
	parts = s.tileComplete(parts, shape)
	total := 0.0
	for _, p := range parts {
		total += weight(p.domain)
	}
	findCut := func(p part) cut {
		c := s.bestCut(p, shape, fewest)
		if s.canTile(p) && c.gain < leastGainAfterTiling*total {
			return cut{}
		}
		return c
	}
	cuts := lists.Map(parts, findCut)
	for len(parts) < s.mostParts {
		best := slices.MaxFunc(cuts, func(a, b cut) int { return cmp.Compare(a.gain, b.gain) })
		if best.gain <= total*leastGain/10 {
			break
		}
		i := slices.IndexFunc(cuts, func(c cut) bool { return c.gain == best.gain })
		parts = slices.Replace(parts, i, i+1, best.halves...)
		cuts = slices.Replace(cuts, i, i+1, findCut(best.halves[0]), findCut(best.halves[1]))
	}
	slices.SortFunc(parts, func(a, b part) int { return compareDomains(a.domain, b.domain) })
	return parts
}

// canTile reports whether every size of a part is known. A built-in workload has its own aims; see mostUsedExcess.
func (s *survey) canTile(p part) bool { return p.complete() && !s.traits.ExactModel }

// tileComplete replaces the parts that can be tiled. Each gets an equal share of the formulas.
func (s *survey) tileComplete(parts []part, shape fit.EnvelopeOptions) (tiled []part) {
	for _, p := range parts {
		if s.canTile(p) {
			tiled = append(tiled, tilePart(p, shape, max(1, s.mostParts/len(parts)))...)
		} else {
			tiled = append(tiled, p)
		}
	}
	return tiled
}

// bestCut returns the cut of a part that saves most, or the zero cut if none saves enough.
func (s *survey) bestCut(p part, shape fit.EnvelopeOptions, fewest int) (best cut) {
	bounds, inside := p.bounds(), []fit.Bound{}
	whole := excess(bounds, shape)
	if s.Events == 0 || s.expectsSmooth(p.domain) {
		fewest = fewestPoints
	}
	for _, low := range lowerHalves(p.domain) {
		halves := []part{{domain: low, smooth: p.smooth}, {domain: p.domain, smooth: p.smooth}}
		if low.SeqLen == p.domain.SeqLen {
			halves[1].domain.Batch[0] = low.Batch[1] + 1
		} else {
			halves[1].domain.SeqLen[0] = low.SeqLen[1] + 1
		}
		gain := whole * weight(p.domain)
		for _, h := range halves {
			inside = slices.DeleteFunc(append(inside[:0], bounds...), func(b fit.Bound) bool { return !h.domain.Contains(b.SeqLen, b.Batch) })
			if len(inside) < min(fewest, area(h.domain)) {
				gain = 0
				break
			}
			gain -= excess(inside, shape) * weight(h.domain)
		}
		if gain > max(best.gain, leastGain*weight(p.domain)) {
			best = cut{halves, gain}
		}
	}
	for i, h := range best.halves {
		best.halves[i] = p.within(h.domain)
	}
	if s.isMostUsed(p.domain) && p.complete() {
		if _, worst, _ := shape.Fit(bounds); worst > mostUsedExcess && s.Cell.ChunkSize == 0 || worst > mostUsedExcessInChunks {
			best.gain *= 100
		}
	}
	return best
}

// lowerHalves returns the shorter or smaller half of each cut that is tried.
func lowerHalves(d proto.Domain) (halves []proto.Domain) {
	for i := 1; i <= cutsPerAxis; i++ {
		shorter, smaller := d, d
		shorter.SeqLen[1] = d.SeqLen[0] + (width(d.SeqLen)-1)*i/(cutsPerAxis+1)
		smaller.Batch[1] = d.Batch[0] + (width(d.Batch)-1)*(i-1)/cutsPerAxis
		for _, h := range []proto.Domain{shorter, smaller} {
			if h != d && !slices.Contains(halves, h) {
				halves = append(halves, h)
			}
		}
	}
	return halves
}
