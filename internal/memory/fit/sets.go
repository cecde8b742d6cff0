package fit

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/stat/distuv"
)

// relFloor is the relative error below which the fit claims no knowledge: 0.1
// ppm is about one 512-byte block of a small peak. It keeps exact data from making
// every interval, and every comparison of intervals, a division by zero.
const relFloor = 1e-7

// parsimony is how much more leave-one-out error a set with fewer terms may have
// and still be chosen: a term that buys less only adds noise.
const parsimony = 1.1

// grossMiss is a relative standard error that no noise of a meter explains.
const grossMiss = 0.1

// Set is one set of terms that the data allow for a component. Values are in bytes
// by the variable of each name.
type Set struct {
	Names  []string  `json:"names"`
	Values []float64 `json:"values"`
	// Cov is the unscaled covariance (X'X)^-1 of the weighted design. Sigma is
	// the relative standard error of the residuals with DOF degrees of freedom,
	// Floor what rounding leaves of it however well the terms fit. The half width
	// of the interval of a new run at x is spread * sqrt(x'Cov x + peak^2), the
	// textbook prediction interval of weighted least squares; spread is Sigma times
	// Student's quantile, or Floor times the normal one where that is more.
	Cov   [][]float64 `json:"cov"`
	Sigma float64     `json:"sigma"`
	Floor float64     `json:"floor"`
	DOF   int         `json:"dof"`

	press float64 // sum of squared relative leave-one-out errors
}

func row(names []string, seqLen, batch int) []float64 {
	x := make([]float64, len(names))
	for j, name := range names {
		x[j] = Variable(name, seqLen, batch)
	}
	return x
}

// spread is the relative error that is passed with a probability of 1 - level.
func (s Set) spread(level float64) float64 {
	return max(student(level, s.DOF)*s.Sigma, distuv.UnitNormal.Quantile(level)*s.Floor)
}

func (s Set) value(seqLen, batch int) float64 { return dot(s.Values, row(s.Names, seqLen, batch)) }

// at returns the set's sum at a length and batch, and the half width of its
// interval there for a peak of the given size.
func (s Set) at(seqLen, batch int, peak, level float64) (value, half float64) {
	x := row(s.Names, seqLen, batch)
	return dot(s.Values, x), s.spread(level) * math.Sqrt(leverage(s.Cov, x)+peak*peak)
}

// leverage returns x' cov x.
func leverage(cov [][]float64, x []float64) (h float64) {
	for i := range x {
		h += x[i] * dot(cov[i], x)
	}
	return h
}

// term returns a term's value and the half width of its interval.
func (s Set) term(name string, level float64) (value, half float64, ok bool) {
	j := slices.Index(s.Names, name)
	if j < 0 {
		return 0, 0, false
	}
	return s.Values[j], s.spread(level) * math.Sqrt(s.Cov[j][j]), true
}

// plausible fits every subset of the named terms and returns those that the
// observations do not rule out, the best first. least is the fewest terms of a
// set: 0 where the measured parts may be all that there is. None is returned
// only when there are too few observations for even one such set and a residual.
func plausible(obs []observation, names []string, least int, confidence float64) []Set {
	var sets []Set
	all := newSystem(obs, names)
	for _, subset := range subsets(names) {
		if s, ok := all.solve(subset); ok && len(subset) >= least {
			sets = append(sets, s)
		}
	}
	if len(sets) == 0 {
		return nil
	}
	slices.SortStableFunc(sets, func(a, b Set) int { return cmp.Compare(a.press, b.press) })
	best := sets[0]
	sets = slices.DeleteFunc(sets, func(s Set) bool {
		f := distuv.F{D1: float64(s.DOF), D2: float64(best.DOF)}.Quantile(confidence)
		return s.press > best.press*max(f, 1)
	})
	chosen := 0
	for k, s := range sets {
		if s.press <= best.press*parsimony && len(s.Names) < len(sets[chosen].Names) {
			chosen = k
		}
	}
	// A short run far from the others fixes the constant alone, and leaving it out
	// punishes every set that has one. That must not elect a set that misses it by half.
	if miss := sets[chosen].Sigma; miss > grossMiss {
		if k := slices.IndexFunc(sets, func(s Set) bool { return s.Sigma < miss/3 }); k >= 0 {
			chosen = k
		}
	}
	first := sets[chosen]
	return append([]Set{first}, slices.Delete(sets, chosen, chosen+1)...)
}

// subsets lists every choice of the names, each in their order.
func subsets(names []string) [][]string {
	all := [][]string{{}}
	for _, name := range names {
		for _, without := range all {
			all = append(all, append(slices.Clone(without), name))
		}
	}
	return all
}

// solve fits exactly the named terms. ok is false if one of them is not positive
// (a smaller set says the same), if they are dependent, or if an
// observation is needed whole to fix a term, so that leaving it out teaches nothing.
func (d system) solve(names []string) (Set, bool) {
	n, p := len(d.obs), len(names)
	s, ok := leastSquares(d.of(names))
	if n <= p || !ok || !s.positive {
		return Set{}, false
	}
	x, cov := s.values, s.cov
	rss, press := 0.0, d.floor
	var terms []float64
	for _, o := range d.obs {
		terms = o.terms(names, terms[:0])
		h := leverage(cov, terms)
		if h > 1-1e-9 {
			return Set{}, false
		}
		e := o.y/o.scale - dot(terms, x)
		rss += e * e
		press += e * e / ((1 - h) * (1 - h))
	}
	return Set{Names: names, Values: x, Cov: cov, Sigma: math.Sqrt(rss / float64(n-p)), Floor: math.Sqrt(d.floor / float64(n)), DOF: n - p, press: press}, true
}
