package family

import (
	"math/big"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// A model tries very many choices of monomials, and nearly all of them fail. So each is first solved modulo a prime,
// which needs no fractions. Only a choice that passes is then solved exactly.

// prime is small enough for the product of two residues to fit into an int64.
const prime = 1<<31 - 1

// solve finds the coefficients with which the monomials give y at every cell,
// or nil: none fit, or the cells do not tell the monomials apart.
func solve(monomials []monomial, cells []cell, y []*big.Rat) []term {
	if len(cells) < len(monomials) {
		return nil
	}

	// A determinant can be a multiple of the prime by chance. That loses a formula, but never gives a wrong one.
	pivots, isConsistent := eliminateModulo(monomials, cells, y)
	if !isConsistent || slices.Contains(pivots, noPivot) {
		return nil
	}

	found := solveExactly(monomials, pivots, cells, y)
	for i, c := range cells {
		if !slices.Contains(pivots, i) && !found.gives(y[i], c) {
			return nil
		}
	}
	return found.listTerms()
}

// mayFit is a quick test of whether any choice of the monomials can give y.
func mayFit(monomials []monomial, cells []cell, y []*big.Rat) bool {
	_, isConsistent := eliminateModulo(monomials, cells, y)
	return isConsistent
}

// noPivot stands for a monomial that the cells do not tell from those before it.
const noPivot = -1

// eliminateModulo runs a Gaussian elimination modulo the prime, and returns the index of the cell that is the pivot of
// each monomial. It takes one cell after the other, so that it can stop at the first one whose y does not fit.
func eliminateModulo(monomials []monomial, cells []cell, y []*big.Rat) (pivots []int, isConsistent bool) {
	width := len(monomials) + 1
	pivots = slices.Repeat([]int{noPivot}, len(monomials))

	// There is a row for each pivot, and then one for the cell at hand.
	residues := make([]int64, width*width)
	rowAt := func(i int) []int64 { return residues[i*width : (i+1)*width] }
	row := rowAt(len(monomials))

	for i, c := range cells {
		fillResidues(row, monomials, c, y[i])

		col := 0
		for ; col < len(monomials) && (row[col] == 0 || pivots[col] != noPivot); col++ {
			clearColumn(row, rowAt(col), col)
		}

		switch {
		case col < len(monomials):
			pivots[col] = i
			copy(rowAt(col), row)
		case row[col] != 0:
			return nil, false
		}
	}
	return pivots, true
}

// clearColumn takes a multiple of a pivot from a row, so that a column of it becomes zero. It changes only the later
// columns, since the others are not read again.
func clearColumn(row, pivot []int64, col int) {
	if row[col] == 0 {
		return
	}
	for j := col + 1; j < len(row); j++ {
		row[j] = (row[j]*pivot[col] - pivot[j]*row[col]) % prime
	}
}

// fillResidues writes the equation of one cell, multiplied by the denominator of y.
func fillResidues(row []int64, monomials []monomial, c cell, y *big.Rat) {
	denominator := int64(1)
	if !y.IsInt() {
		denominator = findResidue(y.Denom())
	}

	for i, m := range monomials {
		v := denominator
		for range m.l {
			v = v * int64(c.seqLen%prime) % prime
		}
		for range m.b {
			v = v * int64(c.batch%prime) % prime
		}
		row[i] = v
	}
	row[len(monomials)] = findResidue(y.Num())
}

func findResidue(n *big.Int) int64 {
	if n.IsInt64() {
		return n.Int64() % prime
	}
	return new(big.Int).Rem(n, big.NewInt(prime)).Int64()
}

// solution is a polynomial whose coefficients have one denominator. Reducing fractions would take most of the time.
type solution struct {
	monomials   []monomial
	numerators  []*big.Int
	denominator *big.Int
}

// solveExactly returns the polynomial that gives y at the pivots of eliminateModulo. It is Bareiss's form of the
// Gauss-Jordan elimination, in which every division is exact. A pivot that is not zero modulo the prime is not zero
// here either, so no rows need to be swapped.
func solveExactly(monomials []monomial, pivots []int, cells []cell, y []*big.Rat) solution {
	width := len(monomials) + 1
	rows := make([][]big.Int, len(pivots))
	for i, at := range pivots {
		rows[i] = make([]big.Int, width)
		for j, m := range monomials {
			m.multiply(rows[i][j].Set(y[at].Denom()), cells[at])
		}
		rows[i][width-1].Set(y[at].Num())
	}

	divisor := big.NewInt(1)
	var kept, taken big.Int
	for col, pivot := range rows {
		for i, row := range rows {
			for j := col + 1; j < width && i != col; j++ {
				kept.Mul(&row[j], &pivot[col])
				taken.Mul(&row[col], &pivot[j])
				row[j].Quo(kept.Sub(&kept, &taken), divisor)
			}
		}
		divisor = &pivot[col]
	}

	numerators := lists.Map(rows, func(row []big.Int) *big.Int { return &row[width-1] })
	return solution{monomials, numerators, divisor}
}

func (s solution) gives(y *big.Rat, c cell) bool {
	var sum, part big.Int
	for i, m := range s.monomials {
		sum.Add(&sum, m.multiply(part.Set(s.numerators[i]), c))
	}
	return sum.Mul(&sum, y.Denom()).Cmp(part.Mul(y.Num(), s.denominator)) == 0
}

// listTerms returns those that are not zero.
func (s solution) listTerms() (terms []term) {
	for i, numerator := range s.numerators {
		if numerator.Sign() != 0 {
			terms = append(terms, term{s.monomials[i], new(big.Rat).SetFrac(numerator, s.denominator)})
		}
	}
	return terms
}
