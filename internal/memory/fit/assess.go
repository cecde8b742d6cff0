package fit

import (
	"fmt"
	"math"
	"slices"
)

const (
	// misfit is the relative residual above which one sum of terms is taken
	// not to hold over all points.
	misfit = 0.01
	// narrowGain is how many times better a part of the points must be
	// explained before the rest is left out; chance alone does not do that.
	narrowGain = 4
	// narrowLeast is the fewest cells that a part must have.
	narrowLeast = 5
	// mostParts is how many batches, and how many lengths to begin at, are tried;
	// mostTried on how many points. The time that this takes has an end.
	mostParts, mostTried = 32, 2048
)

// assess fills in what a model says about itself: domain, residual, worst point,
// run-to-run spread, and how far off the points outside the domain are.
func (g *group) assess(m *Model) {
	m.Domain = Domain{SeqLen: [2]int{math.MaxInt, 0}, Batch: [2]int{math.MaxInt, 0}}
	for _, p := range g.points {
		v := p.peak(m.Target)
		if v == 0 {
			continue
		}
		m.Domain.SeqLen = [2]int{min(m.Domain.SeqLen[0], p.SeqLen), max(m.Domain.SeqLen[1], p.SeqLen)}
		m.Domain.Batch = [2]int{min(m.Domain.Batch[0], p.Batch), max(m.Domain.Batch[1], p.Batch)}
		w := m.against(p)
		if m.Worst.SeqLen == 0 || math.Abs(w.Rel) > m.ResidualMaxRel {
			m.Worst, m.ResidualMaxRel = w, math.Abs(w.Rel)
		}
	}
	m.Points = len(gather(g.points, direct(m.Target, "").read))
	for _, w := range repeatNoise(g.points, direct(m.Target, "").read) {
		m.RunToRun = w.spread((1 + g.confidence) / 2)
	}
	for _, p := range g.left {
		if p.peak(m.Target) > 0 {
			m.OutsideRel = max(m.OutsideRel, math.Abs(m.against(p).Rel))
		}
	}
	if m.Domain.Batch[0] == m.Domain.Batch[1] && m.Target == Allocated {
		m.Notes = append(slices.Clone(m.Notes), fmt.Sprintf("the formula is based on batch %d only: predictions for other batch sizes are untested", m.Domain.Batch[0]))
	}
	if text := m.Misses(); text != "" {
		m.Notes = append(slices.Clone(m.Notes), text+"; a different operation may cause the peak at that size")
	}
	m.Measured = spread(measuredOf(g.points, func(p Point) int64 { return p.peak(m.Target) }), mostMeasured)
}

// against compares the prediction with a point's measured peak.
func (m Model) against(p Point) Worst {
	v, said := p.peak(m.Target), m.value(p.SeqLen, p.Batch)
	return Worst{SeqLen: p.SeqLen, Batch: p.Batch, Measured: v, Predicted: said, Rel: float64(said-v) / float64(v)}
}

// narrow keeps the fit to a part of the points when one sum does not hold over
// all of them and does hold, much better, on one batch or from some length on.
func (g *group) narrow() {
	all := spread(g.points, mostTried)
	whole, _, ok := g.explained(all)
	if !ok || whole <= misfit {
		return
	}
	var best func(Point) bool
	bestCells := 0
	for _, keep := range parts(all) {
		part := filter(all, keep)
		rel, cells, ok := g.explained(part)
		if ok && rel <= misfit && rel*narrowGain <= whole && cells >= narrowLeast && cells > bestCells {
			best, bestCells = keep, cells
		}
	}
	if best == nil {
		return
	}
	g.points, g.left = filter(g.points, best), filter(g.points, func(p Point) bool { return !best(p) })
	first, last := g.left[0], g.left[len(g.left)-1]
	g.note("no single formula fits all runs (off by %.1f %%): %d runs (L%d B%d to L%d B%d) are left out and the fitted range excludes them",
		100*whole, len(g.left), first.SeqLen, first.Batch, last.SeqLen, last.Batch)
}

// spread are at most so many of a list, evenly from all over it.
func spread[T any](list []T, most int) []T {
	if len(list) <= most {
		return list
	}
	out := make([]T, most)
	for i := range out {
		out[i] = list[i*(len(list)-1)/(most-1)]
	}
	return out
}

// parts are the ways to keep some points: one batch, or lengths from one on.
func parts(points []Point) []func(Point) bool {
	var batches, lengths []int
	for _, p := range points {
		batches, lengths = append(batches, p.Batch), append(lengths, p.SeqLen)
	}
	slices.Sort(batches)
	slices.Sort(lengths)
	var out []func(Point) bool
	for _, b := range spread(slices.Compact(batches), mostParts) {
		out = append(out, func(p Point) bool { return p.Batch == b })
	}
	for _, l := range spread(slices.Compact(lengths)[1:], mostParts) {
		out = append(out, func(p Point) bool { return p.SeqLen >= l })
	}
	return out
}

// explained is the largest relative residual of the smallest measured target
// over the given points, and the cells that it rests on.
func (g *group) explained(points []Point) (rel float64, cells int, ok bool) {
	trial := &group{points: points, confidence: g.confidence, weights: g.weights, context: g.context}
	for _, t := range []Target{Allocated, Reserved, Process} {
		if m, ok := trial.build(trial.direct(t), nil); ok {
			return m.ResidualMaxRel, m.Points, true
		}
	}
	return 0, 0, false
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
