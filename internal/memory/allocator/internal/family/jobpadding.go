package family

import (
	"math/big"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// sparePadded is how many samples must confirm a formula with a job's padding, since many paddings are tried.
const sparePadded = 3

// fitWithPadding finds an exact formula in a length with the job's own padding, if it has one.
func (s samples) fitWithPadding(job jumps.Padding) (polynomial, bool) {
	steps := lists.Distinct(s.cells, func(c cell) int { return job.Apply(c.seqLen) })
	if job.IsZero() || len(steps) < jumps.FewestSteps {
		return polynomial{}, false
	}
	if p, fits := s.fitWhollyPadded(padding{Job: job}); fits {
		return p, true
	}
	return s.fitPartlyPadded(padding{Job: job})
}

// fitWhollyPadded finds a formula that depends only on the padded input.
func (s samples) fitWhollyPadded(pad padding) (polynomial, bool) {
	padded, isFunction := s.padWith(pad)
	if !isFunction {
		return polynomial{}, false
	}
	p, isFound := padded.fitConfirmed(basis(3, true), sparePadded)
	p.padding = pad
	return p, isFound
}

// fitPartlyPadded finds the formula of a buffer that holds a constant, the padded tokens and the tokens as they came.
func (s samples) fitPartlyPadded(pad padding) (polynomial, bool) {
	// solve knows two variables, so the length stands for the padded tokens, and the batch size for the others.
	padded := monomial{1, 0}
	unpadded := monomial{0, 1}
	monomials := []monomial{{}, padded, unpadded}
	cells := lists.Map(s.cells, func(c cell) cell {
		return cell{seqLen: pad.apply(c).seqLen * c.batch, batch: c.seqLen * c.batch}
	})
	p := polynomial{padding: pad}
	var perPadded *big.Rat
	for _, t := range solve(monomials, cells, s.values(false)) {
		switch {
		case !t.coef.IsInt() || !t.coef.Num().IsInt64() || t.coef.Sign() < 0:
			return polynomial{}, false
		case t.monomial == unpadded:
			p.perToken = t.coef.Num().Int64()
		case t.monomial == padded:
			perPadded = t.coef
		default:
			p.terms = append(p.terms, t)
		}
	}
	p.terms = append(p.terms, term{monomial{1, 1}, perPadded})
	return p, perPadded != nil && len(monomials)+sparePadded <= len(cells)
}
