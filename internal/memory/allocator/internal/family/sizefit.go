package family

import (
	"math"
	"math/big"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// fitQuality says how well a formula describes an allocation's recorded sizes.
type fitQuality uint8

const (
	fitExact   fitQuality = iota
	fitClose              // within closeEnough, and never below a recorded size
	fitGuessed            // the sizes follow no formula, or were seen in one run only
)

// closeEnough is how far sizes may scatter around a formula: tensors are padded,
// and a protein's atoms are only roughly proportional to its residues.
const closeEnough = 1.06

// exactScatter is the scatter that rounding alone leaves around an exact formula.
const exactScatter = 1 + 1e-13

// samples are the sizes of one allocation in the runs that have it, smallest run first.
type samples struct {
	cells []cell
	sizes []int64
}

func (m monomial) value(c cell) float64 {
	value := 1.0
	for range m.l {
		value *= float64(c.seqLen)
	}
	for range m.b {
		value *= float64(c.batch)
	}
	return value
}

func (m monomial) degree() int { return m.l + m.b }

// leading returns the monomial that grows fastest.
func (p *polynomial) leading() (top monomial) {
	for _, t := range p.terms {
		if t.degree() >= top.degree() {
			top = t.monomial
		}
	}
	return top
}

// values returns the sizes; with perRow, as they would be if every last chunk were full.
func (s samples) values(perRow bool) []*big.Rat {
	out := make([]*big.Rat, len(s.sizes))
	for i := range out {
		out[i] = s.value(i, perRow)
	}
	return out
}

func (s samples) value(i int, perRow bool) *big.Rat {
	size := new(big.Rat).SetInt64(s.sizes[i])
	if c := s.cells[i]; perRow {
		size.Mul(size, big.NewRat(int64(c.chunk), int64(c.lastRows())))
	}
	return size
}

// approximate is values with the nearest floats. Most sizes are whole, which is far quicker.
func (s samples) approximate(perRow bool) []float64 {
	if !perRow {
		return lists.Map(s.sizes, func(size int64) float64 { return float64(size) })
	}
	return lists.Map(s.values(perRow), func(size *big.Rat) float64 {
		nearest, _ := size.Float64()
		return nearest
	})
}

// rowModes lists the values of polynomial.perRow that the samples can tell apart.
func (s samples) rowModes() []bool {
	if slices.ContainsFunc(s.cells, cell.partial) {
		return []bool{false, true}
	}
	return []bool{false}
}

// fitFormula finds a formula that at least one sample confirms. With fitGuessed there is none.
func (s samples) fitFormula(monomials []monomial) (polynomial, fitQuality) {
	return s.fitFewTerms(monomials, len(s.cells))
}

// fitConfirmed finds an exact formula that has so many samples more than terms.
func (s samples) fitConfirmed(monomials []monomial, spare int) (polynomial, bool) {
	mostTerms := len(s.cells) - spare
	p, quality := s.fitFewTerms(monomials, mostTerms)
	return p, quality == fitExact && len(p.terms) <= mostTerms
}

// fitFewTerms is fitFormula with a limit on the terms of a sum. Long sums take most of the time.
func (s samples) fitFewTerms(monomials []monomial, mostTerms int) (polynomial, fitQuality) {
	if len(s.cells) < 2 {
		return polynomial{}, fitGuessed
	}
	single, scatter := s.fitMonomial(monomials)
	if scatter < exactScatter {
		return single, fitExact
	}
	mayBeSum := slices.ContainsFunc(s.rowModes(), func(perRow bool) bool {
		return mayFit(monomials, s.cells, s.values(perRow))
	})
	for terms := 2; mayBeSum && terms <= min(mostTerms, 4); terms++ {
		if p, ok := s.fitTerms(monomials, terms, single.leading(), scatter <= closeEnough); ok {
			return p, fitExact
		}
	}
	switch {
	case scatter > closeEnough:
		return polynomial{}, fitGuessed
	case single.leading().degree() == 0 && slices.IsSorted(s.sizes): // a large constant and a part that grows
		return s.extendLine(findLinear(monomials)), fitClose
	}
	return single, fitClose
}

// fitMonomial returns the multiple of one monomial that covers all samples most
// closely, and the ratio by which they scatter. Of equals it takes the steepest.
func (s samples) fitMonomial(monomials []monomial) (best polynomial, scatter float64) {
	scatter = math.Inf(1)
	var chosen monomial
	top := -1 // the sample that its multiple passes through

	ratios := make([]float64, len(s.cells))
	for _, perRow := range s.rowModes() {
		sizes := s.approximate(perRow)
		for _, m := range monomials {
			for i, c := range s.cells {
				ratios[i] = sizes[i] / m.value(c)
			}
			highest := slices.Max(ratios)
			spread := highest / slices.Min(ratios)
			if spread < scatter || spread == scatter && perRow == best.perRow {
				chosen, top = m, slices.Index(ratios, highest)
				best.perRow, scatter = perRow, spread
			}
		}
	}

	if top >= 0 {
		size, c := s.value(top, best.perRow), s.cells[top]
		best.terms = []term{{chosen, size.Quo(size, chosen.at(c.seqLen, c.batch))}}
	}
	return best, scatter
}

// fitTerms finds a growing polynomial of n terms through all samples. Any n terms
// pass through n samples, so that counts only for a shape such as (L+2)²: the
// sizes are near a multiple of the leading term, and all coefficients are whole.
func (s samples) fitTerms(monomials []monomial, n int, nearest monomial, near bool) (found polynomial, ok bool) {
	confirmed := n < len(s.cells)
	if !confirmed && (!near || nearest.degree() != n-1) {
		return found, false
	}
	for _, perRow := range s.rowModes() {
		y := s.values(perRow)
		subsets(monomials, n, func(pick []monomial) {
			if ok {
				return
			}
			found = polynomial{terms: solve(pick, s.cells, y), perRow: perRow}
			ok = len(found.terms) == n && found.terms[n-1].coef.Sign() > 0 && !found.fitsAnyLengths(s.cells) &&
				(confirmed || found.leading() == nearest && found.hasWholeCoefficients())
		})
	}
	return found, ok
}

// fitsAnyLengths reports whether p has a power of the length for each recorded length, so that it would pass through any
// values, and does not look like a tensor's shape. Recordings of the same lengths at other batch sizes do not confirm it.
func (p *polynomial) fitsAnyLengths(cells []cell) bool {
	isLikeShape := p.hasWholeCoefficients() && !slices.ContainsFunc(cells, p.cancelsAt)
	return p.hasPowerForEachLength(cells) && !isLikeShape
}

// hasPowerForEachLength reports whether p has several powers of the length, and as many as some cells have lengths.
func (p *polynomial) hasPowerForEachLength(cells []cell) bool {
	lengths, powers := map[int]bool{}, map[int]bool{}
	for _, c := range cells {
		lengths[c.seqLen] = true
	}
	for _, t := range p.terms {
		powers[t.l] = true
	}
	return len(powers) > 1 && len(powers) >= len(lengths)
}

// cancelsAt reports whether the negative terms take away more than half of the positive ones. A shape such as (L-2)²
// loses far less. Whole coefficients alone say little if all sizes are multiples of a large power of two.
func (p *polynomial) cancelsAt(c cell) bool {
	var added, taken float64
	for _, t := range p.terms {
		coefficient, _ := t.coef.Float64()
		added += float64(max(0, coefficient) * t.value(c))
		taken -= float64(min(0, coefficient) * t.value(c))
	}
	return 2*taken > added
}

func (p *polynomial) hasWholeCoefficients() bool {
	return !slices.ContainsFunc(p.terms, func(t term) bool { return !t.coef.IsInt() })
}

// findLinear returns the product of the variables.
func findLinear(monomials []monomial) (linear monomial) {
	for _, m := range monomials {
		linear = monomial{max(linear.l, min(m.l, 1)), max(linear.b, min(m.b, 1))}
	}
	return linear
}

// scaleLast returns the multiple of m that passes through the last sample.
func (s samples) scaleLast(m monomial) polynomial {
	last := len(s.cells) - 1
	coef := big.NewRat(s.sizes[last], 1)
	return polynomial{terms: []term{{m, coef.Quo(coef, m.at(s.cells[last].seqLen, s.cells[last].batch))}}}
}

// extendLine returns a + b·m through the last sample. The slope is the steepest
// between two neighbouring samples, but at most that of scaleLast.
func (s samples) extendLine(m monomial) polynomial {
	last, slope := len(s.cells)-1, 0.0
	for i := range last {
		if run := m.value(s.cells[i+1]) - m.value(s.cells[i]); run > 0 {
			slope = max(slope, math.Ceil(float64(s.sizes[i+1]-s.sizes[i])/run))
		}
	}
	rest := float64(s.sizes[last]) - slope*m.value(s.cells[last])
	switch {
	case last == 0 || rest <= 0:
		return s.scaleLast(m)
	case slope == 0:
		return s.scaleLast(monomial{})
	}
	return polynomial{terms: []term{{monomial{}, big.NewRat(int64(rest), 1)}, {m, big.NewRat(int64(slope), 1)}}}
}
