package family

import (
	"fmt"
	"math"
	"math/big"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// monomial is L^l * B^b of sequence length and batch.
type monomial struct{ l, b int }

func (m monomial) at(seqLen, batch int) *big.Rat {
	v := big.NewInt(1)
	for range m.l {
		v.Mul(v, big.NewInt(int64(seqLen)))
	}
	for range m.b {
		v.Mul(v, big.NewInt(int64(batch)))
	}
	return new(big.Rat).SetInt(v)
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

// solve finds the coefficients with which the monomials give y at every cell,
// or nil: none fit, or the cells do not tell the monomials apart.
func solve(monomials []monomial, cells []cell, y []*big.Rat) []term {
	if len(cells) < len(monomials) || !mayFit(monomials, cells, y) {
		return nil
	}
	width := len(monomials)
	rows := make([][]*big.Rat, len(cells))
	for i, c := range cells {
		for _, m := range monomials {
			rows[i] = append(rows[i], m.at(c.seqLen, c.batch))
		}
		rows[i] = append(rows[i], new(big.Rat).Set(y[i]))
	}
	for col := range width {
		pivot := slices.IndexFunc(rows[col:], func(row []*big.Rat) bool { return row[col].Sign() != 0 })
		if pivot < 0 {
			return nil
		}
		rows[col], rows[col+pivot] = rows[col+pivot], rows[col]
		for i := range rows {
			if i == col || rows[i][col].Sign() == 0 {
				continue
			}
			f := new(big.Rat).Quo(rows[i][col], rows[col][col])
			for j := col; j <= width; j++ {
				rows[i][j].Sub(rows[i][j], new(big.Rat).Mul(f, rows[col][j]))
			}
		}
	}
	for _, row := range rows[width:] {
		if row[width].Sign() != 0 {
			return nil
		}
	}
	var out []term
	for i, m := range monomials {
		if v := new(big.Rat).Quo(rows[i][width], rows[i][i]); v.Sign() != 0 {
			out = append(out, term{m, v})
		}
	}
	return out
}

// mayFit is a quick test that spares solve most of its work with fractions. If y is independent
// of the monomials modulo a prime, it is independent of them in fractions too.
func mayFit(monomials []monomial, cells []cell, y []*big.Rat) bool {
	const prime = 1<<31 - 1
	width := len(monomials) + 1
	rows, numbers := make([][]int64, len(cells)), make([]int64, width*len(cells))
	for i, c := range cells {
		if !y[i].Num().IsInt64() || !y[i].Denom().IsInt64() {
			return true
		}
		rows[i] = numbers[i*width:][:0]
		for _, m := range monomials {
			v := y[i].Denom().Int64() % prime
			for range m.l {
				v = v * int64(c.seqLen%prime) % prime
			}
			for range m.b {
				v = v * int64(c.batch%prime) % prime
			}
			rows[i] = append(rows[i], v)
		}
		rows[i] = append(rows[i], y[i].Num().Int64()%prime)
	}
	for col := range width {
		at := slices.IndexFunc(rows, func(row []int64) bool { return row[col] != 0 })
		if at < 0 && col == width-1 {
			return true
		}
		if at < 0 { // the cells do not tell this monomial from those before it
			continue
		}
		pivot := rows[at]
		rows[at], rows = rows[0], rows[1:]
		for _, row := range rows {
			for j := col + 1; j < width; j++ {
				row[j] = (row[j]*pivot[col] - pivot[j]*row[col]) % prime
			}
		}
	}
	return false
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
