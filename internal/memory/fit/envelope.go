package fit

import (
	"math"
	"slices"
)

// FixedTerm is the name of an envelope's constant.
const FixedTerm = "fixed"

// Bound is an amount that an envelope must not fall below. All fields are at least 1.
type Bound struct {
	SeqLen, Batch int
	Bytes         int64
}

// Envelope returns terms (fixed, BL, BL2 and BL3, none negative) whose sum is at least every bound, and
// the largest relative excess over a bound, which it keeps small. There must be at least one bound.
func Envelope(bounds []Bound) (terms []Term, excess float64) {
	terms, excess, _ = EnvelopeOptions{MaxPower: 3, MeanWeight: 1e-4}.Fit(bounds)
	return terms, excess
}

// EnvelopeOptions restrict the terms of an envelope, and say what makes it tight.
type EnvelopeOptions struct {
	// LeastFixed is the least value of the constant.
	LeastFixed int64
	// MaxPower is the highest power of the length, from 1 to 3.
	MaxPower int
	// MeanWeight is how much the mean excess counts, where the largest excess counts 1. It must be above 0.
	MeanWeight float64
}

// vector has the unknowns of an envelope: its four terms, and then the largest ratio of their sum to a bound.
type vector [5]float64

const largestRatio = 4

func (v *vector) dot(w *vector) float64 {
	return v[0]*w[0] + v[1]*w[1] + v[2]*w[2] + v[3]*w[3] + v[4]*w[4]
}

// constraint demands that row times the unknowns is at least least.
type constraint struct {
	row   vector
	least float64
}

// Fit is Envelope with options. It also returns the mean relative excess. It solves a linear program,
// and then raises the constant by what rounding errors have left uncovered.
func (o EnvelopeOptions) Fit(bounds []Bound) (terms []Term, worst, mean float64) {
	var scale vector // the largest value of each variable, relative to the largest bound
	var largest float64
	for _, b := range bounds {
		largest = max(largest, float64(b.Bytes))
		for j, v := range o.variables(b) {
			scale[j] = max(scale[j], v, 1)
		}
	}
	cost, constraints := vector{largestRatio: 1}, make([]constraint, 0, 2*len(bounds)+len(scale))
	for _, b := range bounds {
		above, below := o.variables(b), vector{largestRatio: 1}
		for j := range largestRatio {
			above[j] *= largest / scale[j] / float64(b.Bytes)
			below[j] = -above[j]
			cost[j] += o.MeanWeight * above[j] / float64(len(bounds))
		}
		given := float64(o.LeastFixed) / float64(b.Bytes)
		constraints = append(constraints, constraint{above, 1 - given}, constraint{below, given})
	}
	for j := range largestRatio { // among equally good terms, take the lowest power
		cost[j] *= 1 + 1e-6*float64(j)
	}
	if o.LeastFixed > 0 { // and do not add to a constant that is known
		cost[0] *= 1 + 1e-5
	}
	x := minimize(cost, constraints)
	for j, name := range []string{FixedTerm, "BL", "BL2", "BL3"} {
		if x[j] < 1e-9 {
			x[j] = 0
		}
		t := finish(Term{Name: name, Hi: x[j] * largest / scale[j]}, scale[j]) // Hi is rounded up
		t.Value, t.Lo, x[j] = t.Hi, t.Hi, t.Hi
		terms = append(terms, t)
	}
	x[0] += float64(o.LeastFixed)
	for _, b := range bounds {
		v := o.variables(b)
		x[0] += max(0, math.Ceil(float64(b.Bytes)-v.dot(&x)))
	}
	terms[0].Value, terms[0].Lo, terms[0].Hi = x[0], x[0], x[0]
	for _, b := range bounds {
		v := o.variables(b)
		excess := v.dot(&x)/float64(b.Bytes) - 1
		worst, mean = max(worst, excess), mean+excess/float64(len(bounds))
	}
	return slices.DeleteFunc(terms, func(t Term) bool { return t.Value == 0 && t.Name != FixedTerm }), worst, mean
}

// variables returns what each term is multiplied by, and 0 for powers that are not allowed.
func (o EnvelopeOptions) variables(b Bound) (v vector) {
	v[0] = 1
	for power, x := 1, float64(b.Batch); power <= min(o.MaxPower, 3); power++ {
		x *= float64(b.SeqLen)
		v[power] = x
	}
	return v
}

// minimize returns the x >= 0 with the least cost that meets the constraints. No cost may be negative.
//
// It is the dual simplex method: x is the cheapest point that meets five of the constraints exactly, and in each step
// the most violated constraint replaces one of them. Gonum's solver would need a matrix of all constraints squared.
func minimize(cost vector, constraints []constraint) (x vector) {
	var edges [len(x)]vector // along edges[k], four of the five constraints stay exactly met
	for j := range edges {
		edges[j][j] = 1
		constraints = append(constraints, constraint{row: edges[j]})
	}
	for range 200 { // it takes about ten steps
		var violated *vector
		gap := 1e-10
		for i := range constraints {
			if c := &constraints[i]; c.least-c.row.dot(&x) > gap {
				violated, gap = &c.row, c.least-c.row.dot(&x)
			}
		}
		best, price := -1, math.Inf(1)
		for k := 0; k < len(edges) && violated != nil; k++ {
			if slope := violated.dot(&edges[k]); slope > 1e-9 && cost.dot(&edges[k])/slope < price {
				best, price = k, cost.dot(&edges[k])/slope
			}
		}
		if best < 0 {
			break
		}
		step, slope := edges[best], violated.dot(&edges[best])
		for k := range edges {
			along := violated.dot(&edges[k])
			if k == best {
				along = slope - 1
			}
			for j := range x {
				edges[k][j] -= along * step[j] / slope
			}
		}
		for j := range x {
			x[j] += gap * step[j] / slope
		}
	}
	return x
}
