package envelope

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// To have fewer formulas, a part may have closeToBest more mean excess than with the most. That is only
	// closeIfWasteful while its mean excess is above wastefulMean, which with the margins makes about 10 %.
	closeToBest, closeIfWasteful, wastefulMean = 0.015, 0.005, 0.07
)

// tiling finds the best way to cut a part of which every size is known. Taking the best cut again and again does
// not: a corner that needs little takes two cuts, and the first one alone saves nothing.
//
// It only chooses domains, so it may work with a few of the points. The formulas are then fitted to all of them.
type tiling struct {
	shape fit.EnvelopeOptions
	// lengths and batches are the ranges of the strips.
	lengths, batches []proto.Range
	// tiles are where the strips cross, by length and then by batch size.
	tiles [][]tile
	// most is how many formulas the part may have.
	most int
	// layouts has the best layouts of each block: with one formula, with two, and so on.
	layouts map[block][]layout
}

// block is a box of whole strips, as their first and last indexes.
type block struct{ lengths, batches proto.Range }

// tile sums up the points of a box.
type tile struct {
	// peaks are the bounds that an envelope is likely to touch.
	peaks []fit.Bound
	sizes int
	// sums are those of 1, BL, BL2 and BL3 over all sizes, each divided by the size's cap.
	sums [4]float64
}

// layout is a way to cover a block with a number of formulas.
type layout struct {
	// waste is the excess, summed over the sizes.
	waste float64
	// cut is the index of the first cut in listCuts, and lower is how many formulas its lower half gets.
	cut, lower int
}

// tilePart cuts a complete part into the fewest parts that do nearly as well as most parts could.
func tilePart(p part, shape fit.EnvelopeOptions, most int) (parts []part) {
	t := newTiling(p, shape, most)
	whole := block{proto.Range{0, len(t.lengths) - 1}, proto.Range{0, len(t.batches) - 1}}
	sizes := float64(len(p.points))
	if t.waste(whole) <= closeToBest*sizes {
		return []part{p}
	}
	layouts := t.findLayouts(whole)
	best := slices.MinFunc(layouts, func(a, b layout) int { return cmp.Compare(a.waste, b.waste) })
	isClose := func(l layout) bool {
		if l.waste > wastefulMean*sizes {
			return l.waste <= best.waste+closeIfWasteful*sizes
		}
		return l.waste <= best.waste+closeToBest*sizes
	}
	for _, d := range t.listDomains(whole, 1+slices.IndexFunc(layouts, isClose)) {
		parts = append(parts, p.within(d))
	}
	return parts
}

func newTiling(p part, shape fit.EnvelopeOptions, most int) *tiling {
	t := &tiling{
		shape:   shape,
		lengths: divide(p.domain, func(d proto.Domain) proto.Range { return d.SeqLen }),
		batches: divide(p.domain, func(d proto.Domain) proto.Range { return d.Batch }),
		most:    most,
		layouts: map[block][]layout{},
	}
	trend := fitEnvelope(p.domain, p.bounds(), shape)
	for _, lengths := range t.lengths {
		strip := p.within(proto.Domain{SeqLen: lengths, Batch: p.domain.Batch})
		var row []tile
		for _, batches := range t.batches {
			row = append(row, newTile(strip.within(proto.Domain{SeqLen: lengths, Batch: batches}).bounds(), trend))
		}
		t.tiles = append(t.tiles, row)
	}
	return t
}

// divide returns the strips between the cuts that lowerHalves tries along one axis.
func divide(d proto.Domain, axis func(proto.Domain) proto.Range) (strips []proto.Range) {
	first := axis(d)[0]
	for _, half := range lowerHalves(d) {
		if axis(half) != axis(d) {
			strips = append(strips, proto.Range{first, axis(half)[1]})
			first = axis(half)[1] + 1
		}
	}
	return append(strips, proto.Range{first, axis(d)[1]})
}

// newTile keeps as peaks the bounds that a formula would touch first, if it were flatter or steeper than the trend.
func newTile(bounds []fit.Bound, trend proto.Coefficients) tile {
	t := tile{sizes: len(bounds)}
	for _, b := range bounds {
		t.sums[0] += 1 / float64(b.Bytes)
		variable := float64(b.Batch)
		for power := 1; power < len(t.sums); power++ {
			variable *= float64(b.SeqLen)
			t.sums[power] += variable / float64(b.Bytes)
		}
	}
	for _, steepness := range []float64{0, 0.7, 1, 1.5, 10} {
		height := func(b fit.Bound) float64 {
			return float64(b.Bytes) - steepness*float64(trend.Bytes(b.SeqLen, b.Batch))
		}
		peak := slices.MaxFunc(bounds, func(a, b fit.Bound) int { return cmp.Compare(height(a), height(b)) })
		if !slices.Contains(t.peaks, peak) {
			t.peaks = append(t.peaks, peak)
		}
	}
	return t
}

// waste returns the excess of a single formula for a block, summed over its sizes.
func (t *tiling) waste(b block) float64 {
	var all tile
	for _, row := range t.tiles[b.lengths[0] : b.lengths[1]+1] {
		for _, next := range row[b.batches[0] : b.batches[1]+1] {
			all.peaks = append(all.peaks, next.peaks...)
			all.sizes += next.sizes
			for power, sum := range next.sums {
				all.sums[power] += sum
			}
		}
	}
	terms, _, _ := t.shape.Fit(all.peaks)
	waste := -float64(all.sizes)
	for _, term := range terms {
		power := slices.Index([]string{fit.FixedTerm, "BL", "BL2", "BL3"}, term.Name)
		waste += term.Value * all.sums[power]
	}
	return waste
}

// findLayouts returns the best layout of a block for each number of formulas, from one up.
func (t *tiling) findLayouts(b block) []layout {
	if known, found := t.layouts[b]; found {
		return known
	}
	best := slices.Repeat([]layout{{waste: math.Inf(1)}}, min(t.most, width(b.lengths)*width(b.batches)))
	best[0].waste = t.waste(b)
	for cut, halves := range b.listCuts() {
		lows := t.findLayouts(halves[0])
		highs := t.findLayouts(halves[1])
		for i, low := range lows {
			for k, high := range highs[:min(len(highs), len(best)-1-i)] {
				if both := &best[i+k+1]; low.waste+high.waste < both.waste {
					*both = layout{low.waste + high.waste, cut, i + 1}
				}
			}
		}
	}
	t.layouts[b] = best
	return best
}

// listDomains returns the domains of a block's best layout with this many formulas.
func (t *tiling) listDomains(b block, formulas int) []proto.Domain {
	if formulas == 1 {
		return []proto.Domain{{
			SeqLen: proto.Range{t.lengths[b.lengths[0]][0], t.lengths[b.lengths[1]][1]},
			Batch:  proto.Range{t.batches[b.batches[0]][0], t.batches[b.batches[1]][1]},
		}}
	}
	l := t.layouts[b][formulas-1]
	halves := b.listCuts()[l.cut]
	return append(t.listDomains(halves[0], l.lower), t.listDomains(halves[1], formulas-l.lower)...)
}

// listCuts returns the lower and the upper half of each way to cut a block in two.
func (b block) listCuts() [][2]block {
	cuts := make([][2]block, 0, width(b.lengths)+width(b.batches))
	for last := b.batches[0]; last < b.batches[1]; last++ {
		halves := [2]block{b, b}
		halves[0].batches[1] = last
		halves[1].batches[0] = last + 1
		cuts = append(cuts, halves)
	}
	for last := b.lengths[0]; last < b.lengths[1]; last++ {
		halves := [2]block{b, b}
		halves[0].lengths[1] = last
		halves[1].lengths[0] = last + 1
		cuts = append(cuts, halves)
	}
	return cuts
}
