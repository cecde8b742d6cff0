package family

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// scaledRuns is how many of the nearest recordings are scaled to a size, if the job's loops follow the input.
const scaledRuns = 4

// scenario is a piece with a value for each of its size formulas.
type scenario struct {
	*piece
	values []int64
}

// owned is a recorded cell with the variant that reproduces it.
type owned struct {
	cell
	variant  *piece
	distance float64 // from the cell that is asked about
}

// coversAll reports whether every size in a range lies in a piece that is good.
func (f *Family) coversAll(box Domain, good func(*piece) bool) bool {
	cells := slices.Clone(box.recorded)
	if box.Chunk == 0 { // batch 1 may have a piece of its own
		for _, batch := range []int{box.BatchFrom, min(box.BatchFrom+1, box.BatchTo), box.BatchTo} {
			cells = append(cells, cell{box.SeqLenFrom, batch, 0}, cell{box.SeqLenTo, batch, 0})
		}
	}
	return !slices.ContainsFunc(cells, func(c cell) bool {
		p, err := f.piece(c)
		return err != nil || !good(p)
	})
}

// listOwned returns the recordings that answer for a cell, nearest first. It returns none if the
// family's pieces answer: where one is exact, above the recordings, and between chunked recordings.
func (f *Family) listOwned(c cell) (runs []owned) {
	p, err := f.piece(c)
	if err == nil && !p.domain.Estimated {
		return nil
	}
	for _, v := range f.variants {
		d := &v.domain
		if d.Chunk != c.chunk || c.seqLen > d.SeqLenTo || c.batch > d.BatchTo || (err != nil || v.scalable > 0) && (c.seqLen < d.SeqLenFrom || c.batch < d.BatchFrom) {
			continue
		}
		for _, own := range v.own {
			if c.chunk == 0 || own == c {
				runs = append(runs, owned{own, v, math.Hypot(own.logFrom(c))})
			}
		}
	}
	slices.SortStableFunc(runs, func(a, b owned) int { return cmp.Compare(a.distance, b.distance) })
	if len(f.outliers) == 0 {
		return runs
	}
	return slices.DeleteFunc(slices.Clone(runs), func(r owned) bool {
		isBetween := func(other owned) bool { return other.cell != r.cell && other.liesBetween(c, r.cell) }
		return slices.Contains(f.outliers, [2]int{r.seqLen, r.batch}) && slices.ContainsFunc(runs, isBetween)
	})
}

// WithOutliers returns the family for a job that was recorded at some lengths and batch sizes only because it seemed to
// need more there. Such a recording is no fair sample, so it speaks only for the sizes up to the next recordings.
func (f *Family) WithOutliers(sizes [][2]int) *Family {
	out := *f
	out.outliers = sizes
	out.sides = f.sides.withOutliers(sizes)
	return &out
}

// liesBetween reports whether neither a cell's length nor its batch size is outside those of two others.
func (c cell) liesBetween(a, b cell) bool {
	return (c.seqLen-a.seqLen)*(c.seqLen-b.seqLen) <= 0 && (c.batch-a.batch)*(c.batch-b.batch) <= 0
}

// logFrom returns the logarithms of c's length and batch size, relative to another cell.
func (c cell) logFrom(origin cell) (length, batch float64) {
	return math.Log(float64(c.seqLen) / float64(origin.seqLen)), math.Log(float64(c.batch) / float64(origin.batch))
}

// listVariantScenarios returns what a run of a cell may do, the likeliest first. runs come from listOwned.
func listVariantScenarios(runs []owned, c cell) (scenarios []scenario) {
	growing := 0.0
	if runs[0].cell != c && runs[0].variant.scalable > 0 {
		growing = estimateScalable(runs, c)
	}
	for _, v := range chooseVariants(runs, c) {
		for _, values := range v.listSizes(c, growing) {
			isSame := func(s scenario) bool { return s.piece == v && slices.Equal(s.values, values) }
			if !slices.ContainsFunc(scenarios, isSame) {
				scenarios = append(scenarios, scenario{v, values})
			}
		}
	}
	return scenarios
}

// chooseVariants returns those that a run of a cell may take, the likeliest first. runs come from listOwned.
func chooseVariants(runs []owned, c cell) (variants []*piece) {
	nearest := runs[0]
	switch {
	case nearest.cell == c:
		runs = lists.Keep(runs, func(r owned) bool { return r.cell == c })
	case nearest.variant.scalable > 0:
		runs = runs[:min(len(runs), scaledRuns)]
	case slices.ContainsFunc(runs, func(r owned) bool { return r.variant != nearest.variant }):
		runs = findNeighbours(runs, c)
	}
	for _, r := range runs {
		variants = lists.AddNew(variants, r.variant)
	}
	return variants
}

// keepRuns returns the runs that pass a test, or all runs if none does.
func keepRuns(runs []owned, test func(owned) bool) []owned {
	if !slices.ContainsFunc(runs, test) {
		return runs
	}
	return slices.DeleteFunc(slices.Clone(runs), func(r owned) bool { return !test(r) })
}

// listSizes returns four sets of values for a variant's sizes at a cell: one for each guess of the irregular sizes, and the
// first set again with padded workspaces. If growing is not 0, the scalable sizes are scaled to hold that many bytes at their peak.
func (p *piece) listSizes(c cell, growing float64) (values [4][]int64) {
	tile := padding{Tokens: 64}
	tokens, padded := int64(c.seqLen*c.batch), int64(tile.apply(c).seqLen)
	// Recordings of whole tiles cannot show padding. A padded workspace no longer fits the block that a tensor left.
	hidden := p.scalable == 0 && !slices.ContainsFunc(p.domain.recorded, func(r cell) bool { return tile.apply(r).seqLen != r.seqLen*r.batch })
	for n := range values {
		values[n] = make([]int64, 0, len(p.sizes))
	}
	for i := range p.sizes {
		formula := &p.sizes[i]
		size := int64(0)
		if formula.irregular == nil || formula.irregular.isGuessed() { // a known shape needs no estimate, which is slow
			if size, _ = formula.at(c); size == 0 { // the tensor would be empty here
				size, _ = formula.at(p.base)
			}
		}
		if growing > 0 && formula.uncertain { // a round factor keeps sums of sizes exact
			size = int64(math.Ceil(float64(size) * math.Ceil(512*growing/float64(p.scalable)) / 512))
		}
		guesses := [3]int64{size, size, size}
		if formula.irregular != nil {
			guesses = formula.irregular.guessAt(c, size)
		}
		if size = guesses[0]; hidden && formula.uncertain && formula.leading().degree() > 0 {
			size += size / tokens * (padded - tokens)
		}
		for n, value := range [4]int64{guesses[0], guesses[1], guesses[2], size} {
			values[n] = append(values[n], min(max(1, value), caching.AddressEnd))
		}
	}
	return values
}

// findDoubts returns the guesses of the variants that a cell may take.
func (f *Family) findDoubts(c cell) (g Guesses) {
	runs := f.listOwned(c)
	if len(runs) == 0 {
		return g
	}
	for _, v := range chooseVariants(runs, c) {
		own := v.sumDoubts(c)
		g.Doubt = max(g.Doubt, own.Doubt)
		g.WideDoubt = max(g.WideDoubt, own.WideDoubt)
		g.WorkspaceDoubt = max(g.WorkspaceDoubt, own.WorkspaceDoubt)
	}
	return g
}

// sumDoubts returns the doubts of one variant at a cell.
func (p *piece) sumDoubts(c cell) (g Guesses) {
	for i := range p.sizes {
		size := &p.sizes[i]
		if !size.irregular.isGuessed() {
			continue
		}
		estimate, _ := size.at(c) // 0 if the tensor would be empty
		doubt := size.irregular.findDoubt(c, estimate)
		switch {
		case doubt <= caching.SmallSize: // which seldom changes where a large block goes
		case size.uncertain:
			g.WorkspaceDoubt += doubt
		case size.irregular.followsOrder():
			g.Doubt += doubt
		default:
			g.Doubt += doubt
			g.WideDoubt += doubt
		}
	}
	return g
}

// estimateScalable returns the most that the scalable tensors hold at a cell. Interpolation assumes that memory grows
// smoothly. A neighbouring recording that needs more than the others imply shows that the job takes another path
// at some sizes, and the cell may take that path too.
func estimateScalable(runs []owned, c cell) float64 {
	smooth := interpolateScalable(runs, c)
	most := smooth
	for i, r := range runs {
		between := func(other owned) bool { return other.liesBetween(c, r.cell) }
		if i >= 2*scaledRuns && r.batch != c.batch || slices.ContainsFunc(runs[:i], between) {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(runs), func(other owned) bool { return other.cell == r.cell })
		excess := float64(r.variant.scalable) / interpolateScalable(others, r.cell)
		most = max(most, min(smooth*excess*excess, interpolateScalable([]owned{r}, c)))
	}
	return most
}

// interpolateScalable returns the most that the scalable tensors hold at a cell. It interpolates the logarithms in the best
// triangle of recordings around the cell. That is exact for a power of length and batch size, and too high for a sum of powers.
func interpolateScalable(runs []owned, c cell) float64 {
	const tolerance = 1e-9
	type point struct{ x, y, logBytes float64 }
	var points []point
	outside := 0.0 // for a cell that no recordings surround
	for _, r := range runs {
		x, y := r.logFrom(c)
		points = append(points, point{x, y, math.Log(float64(r.variant.scalable))})
		outside = max(outside, points[len(points)-1].logBytes-2*min(x, 0)-min(y, 0))
	}
	cross := func(a, b point) float64 { return a.x*b.y - a.y*b.x }
	best := outside
	for i, p := range points {
		for j, q := range points[:i] {
			if toP, toQ := math.Hypot(p.x, p.y), math.Hypot(q.x, q.y); math.Abs(cross(p, q)) < tolerance && p.x*q.x+p.y*q.y < 0 {
				best = min(best, (toQ*p.logBytes+toP*q.logBytes)/(toP+toQ))
			}
			for _, r := range points[:j] {
				u, v, w := cross(q, r), cross(r, p), cross(p, q)
				if area := u + v + w; math.Abs(area) > tolerance && min(u/area, v/area, w/area) >= 0 {
					best = min(best, (u*p.logBytes+v*q.logBytes+w*r.logBytes)/area)
				}
			}
		}
	}
	return math.Exp(best)
}
