package jumps

import (
	"math"
	"slices"
)

const (
	// mostTerms is how many terms a curve may have, the constant included.
	mostTerms = 4
	// A curve fits a run if it comes within one part in fitsWithin of its peak, or within leastTolerance bytes.
	fitsWithin     = 200
	leastTolerance = 2 << 20
)

// Run is the most bytes that the tensors of one recording have held at once.
type Run struct {
	Size
	Peak int64
	// Noise is by how much the job's runs of one size are known to differ.
	Noise int64
}

func (r Run) tolerance() float64 {
	return max(leastTolerance, float64(r.Peak)/fitsWithin, float64(r.Noise))
}

// roughTolerance allows for all that is too small to count as a jump.
func (r Run) roughTolerance() float64 { return float64(max(Least(r.Peak), r.Noise)) }

// term is one way in which tensors grow.
type term func(Size) float64

// listTerms returns the terms that a job's peak may have, the most usual first.
func listTerms(runs []Run, padding Padding) []term {
	power := func(ofLength, ofBatch int, p Padding) term {
		return func(s Size) float64 {
			value := 1.0
			for range ofLength {
				value *= float64(p.Apply(s.SeqLen))
			}
			for range ofBatch {
				value *= float64(s.Batch)
			}
			return value
		}
	}
	var none Padding
	terms := []term{power(0, 0, none), power(1, 1, none), power(2, 1, none), power(3, 1, none)}
	if !padding.IsZero() {
		terms = append(terms, power(1, 1, padding), power(2, 1, padding))
	}
	if !slices.ContainsFunc(runs, func(r Run) bool { return r.Batch != runs[0].Batch }) {
		return terms
	}
	copies := func(s Size) float64 { // which a batch of one does without
		return float64(min(s.Batch-1, 1) * s.Batch * s.SeqLen)
	}
	return append(terms, power(0, 1, none), power(1, 0, none), power(2, 0, padding), copies)
}

// curve is a sum of terms with positive coefficients. Without a jump, the peak of each phase of a job is such a sum.
type curve struct {
	terms        []term
	coefficients []float64
}

func (c curve) at(s Size) (bytes float64) {
	for i, t := range c.terms {
		bytes += float64(c.coefficients[i] * t(s))
	}
	return bytes
}

func (c curve) fits(runs []Run, tolerance func(Run) float64) bool {
	misses := func(r Run) bool { return math.Abs(c.at(r.Size)-float64(r.Peak)) > tolerance(r) }
	return len(c.terms) > 0 && !slices.ContainsFunc(runs, misses)
}

// findCurve returns a curve that fits some runs with as few terms as possible.
func findCurve(runs []Run, terms []term, tolerance func(Run) float64) (curve, bool) {
	equations := newEquations(runs, terms, tolerance)
	for count := 1; count <= min(mostTerms, len(runs)); count++ {
		for _, chosen := range listSubsets(len(terms), count) {
			c := curve{coefficients: equations.solve(chosen)}
			for _, i := range chosen[:len(c.coefficients)] {
				c.terms = append(c.terms, terms[i])
			}
			if c.fits(runs, tolerance) {
				return c, true
			}
		}
	}
	return curve{}, false
}

// listSubsets returns each way to choose some of the first n terms. The constant is always chosen, even if it is 0.
func listSubsets(n, count int) (subsets [][]int) {
	if count == 1 {
		return [][]int{{0}}
	}
	for last := count - 1; last < n; last++ {
		for _, others := range listSubsets(last, count-1) {
			subsets = append(subsets, append(slices.Clip(others), last))
		}
	}
	return subsets
}

// equations are the normal equations of a least-squares fit of all terms, with each run weighted by its tolerance. The
// last column is their right-hand side.
type equations [][]float64

func newEquations(runs []Run, terms []term, tolerance func(Run) float64) equations {
	e := make(equations, len(terms))
	for i := range e {
		e[i] = make([]float64, len(terms)+1)
	}
	values := make([]float64, len(terms)+1)
	for _, r := range runs {
		for i, t := range terms {
			values[i] = t(r.Size) / tolerance(r)
		}
		values[len(terms)] = float64(r.Peak) / tolerance(r)
		for i := range e {
			for k, value := range values {
				e[i][k] += float64(values[i] * value)
			}
		}
	}
	return e
}

// solve returns the coefficients of some terms. It returns nil unless the runs tell the terms apart, and no
// coefficient is negative. The first is the constant, which may lie a little below 0.
func (e equations) solve(chosen []int) []float64 {
	const leastPivot = 1e-10 // as a share of what the pivot was before the other terms were eliminated
	rows := make([][]float64, len(chosen))
	for i, of := range chosen {
		for _, k := range chosen {
			rows[i] = append(rows[i], e[of][k])
		}
		rows[i] = append(rows[i], e[of][len(e)])
	}
	for i, pivot := range rows {
		if pivot[i] <= leastPivot*e[chosen[i]][chosen[i]] {
			return nil
		}
		for _, row := range slices.Concat(rows[:i], rows[i+1:]) {
			factor := row[i] / pivot[i]
			for k := range row {
				row[k] -= float64(factor * pivot[k])
			}
		}
	}
	coefficients := make([]float64, len(rows))
	for i, row := range rows {
		coefficients[i] = row[len(rows)] / row[i]
	}
	isNegative := func(c float64) bool { return c < 0 }
	if coefficients[0] < -leastTolerance || slices.ContainsFunc(coefficients[1:], isNegative) {
		return nil
	}
	return coefficients
}
