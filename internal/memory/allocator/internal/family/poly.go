package family

import (
	"fmt"
	"math"
	"math/big"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// monomial is L^l * B^b of sequence length and batch.
type monomial struct{ l, b int }

func (m monomial) at(seqLen, batch int) *big.Rat {
	return new(big.Rat).SetInt(m.multiply(big.NewInt(1), cell{seqLen: seqLen, batch: batch}))
}

// multiply multiplies v by the monomial at a cell, in place, and returns it.
func (m monomial) multiply(v *big.Int, c cell) *big.Int {
	for range m.l {
		v.Mul(v, big.NewInt(int64(c.seqLen)))
	}
	for range m.b {
		v.Mul(v, big.NewInt(int64(c.batch)))
	}
	return v
}

// term is one summand of a polynomial.
type term struct {
	monomial
	coef *big.Rat
}

// polynomial is a size in bytes, exactly, as a function of sequence length and
// batch. perRow is whether it is the size at a full chunk and shrinks in
// proportion to the rows of the last one.
type polynomial struct {
	terms  []term
	perRow bool
	// uncertain is whether runs of other sizes may depart from it; see Family.Scenarios.
	uncertain bool
	padding   padding
	// perToken is added for each token of the input as it was before the padding.
	perToken int64
	// irregular, if set, has the recorded sizes, which the terms only estimate.
	irregular *irregular
	// limit, if not 0, is a size at which it stops growing.
	limit int64
	// source is the input size that it takes, in a step of a model of epochs.
	source sizeSource
}

// at is the size at a length and batch, of which the last chunk holds rows of
// chunk. A fraction of a byte is rounded up.
func (p *polynomial) at(c cell) (int64, error) {
	size, err := p.sum(c)
	size += int64(min(float64(p.perToken)*monomial{1, 1}.value(c), caching.AddressEnd))
	if p.limit > 0 {
		size = min(size, p.limit)
	}
	return size, err
}

// sum is at without the limit.
func (p *polynomial) sum(c cell) (int64, error) {
	c = p.padding.apply(c)
	if size, ok := p.sumWhole(c); ok {
		return size, nil
	}
	if size, ok := p.roundUpOnlyTerm(c); ok {
		return size, nil
	}
	sum := new(big.Rat)
	for _, t := range p.terms {
		sum.Add(sum, new(big.Rat).Mul(t.coef, t.monomial.at(c.seqLen, c.batch)))
	}
	if p.perRow {
		sum.Mul(sum, big.NewRat(int64(c.lastRows()), int64(c.chunk)))
	}
	if !sum.IsInt() && sum.Sign() > 0 {
		whole := new(big.Int).Quo(sum.Num(), sum.Denom())
		sum.SetInt(whole.Add(whole, big.NewInt(1)))
	}
	if sum.Sign() <= 0 || !sum.Num().IsInt64() || sum.Num().Int64() >= 1<<60 {
		return 0, fmt.Errorf("a size would be %s bytes", sum.RatString())
	}
	return sum.Num().Int64(), nil
}

// sumWhole is the usual case of at, without fractions: all terms are whole, and small enough to be exact as floats.
func (p *polynomial) sumWhole(c cell) (size int64, ok bool) {
	for _, t := range p.terms {
		if p.perRow || !t.coef.IsInt() || !t.coef.Num().IsInt64() {
			return 0, false
		}
		value := float64(t.coef.Num().Int64()) * t.value(c)
		if math.Abs(value) >= 1<<52 {
			return 0, false
		}
		size += int64(value)
	}
	return size, size > 0
}

// roundUpOnlyTerm is the next most usual case of at: a fraction of one term, as a guessed size has.
func (p *polynomial) roundUpOnlyTerm(c cell) (size int64, ok bool) {
	if p.perRow || len(p.terms) != 1 {
		return 0, false
	}
	t := p.terms[0]
	if !t.coef.Num().IsInt64() || !t.coef.Denom().IsInt64() {
		return 0, false
	}
	numerator := float64(t.coef.Num().Int64()) * t.value(c)
	if numerator < 1 || numerator >= 1<<52 {
		return 0, false
	}
	return (int64(numerator)-1)/t.coef.Denom().Int64() + 1, true
}

// basis lists the monomials that a size may hold: L to the given degree, affine
// in B where the recordings differ in batch.
func basis(degree int, batches bool) []monomial {
	var out []monomial
	for l := 0; l <= degree; l++ {
		out = append(out, monomial{l, 0})
		if batches {
			out = append(out, monomial{l, 1})
		}
	}
	return out
}

// subsets calls f with every choice of k of the monomials.
func subsets(all []monomial, k int, f func([]monomial)) {
	var walk func(from int, pick []monomial)
	walk = func(from int, pick []monomial) {
		if len(pick) == k {
			f(pick)
			return
		}
		for i := from; i <= len(all)-(k-len(pick)); i++ {
			walk(i+1, append(pick, all[i]))
		}
	}
	walk(0, make([]monomial, 0, k))
}

// sparsest returns every polynomial with the fewest monomials that passes
// through all points. Where the points do not determine a
// whole basis it takes no more monomials than leave one point to confirm them.
func sparsest(all []monomial, cells []cell, y []*big.Rat) (found [][]term) {
	if terms := solve(all, cells, y); terms != nil {
		return [][]term{terms}
	}
	for k := 1; k <= min(len(cells)-1, len(all)) && found == nil; k++ {
		subsets(all, k, func(pick []monomial) {
			if terms := solve(pick, cells, y); len(terms) == k {
				found = append(found, terms)
			}
		})
	}
	return found
}
