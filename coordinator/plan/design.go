package plan

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// misfitRatio keeps recordings away from a size that did not fit the card. They cost at most one part in this many
// of it, so that few attempts find one that fits.
const misfitRatio = 3

// clusterShare says which values of an axis count as one: those within one part in this many of the whole axis.
const clusterShare = 16

// census is what a family's points come to.
type census struct {
	// By cost. The uncovered are among the open, and so are the started, whose recordings are under way.
	// The misfits ran out of memory on the whole card.
	recorded, open, uncovered, started, misfits ordered[*point]
	// lengths and batches are of the recorded and the open points, the other two of
	// the recorded.
	lengths, batches, recordedLengths multiset[int]
	// estimated is whether the workload's model may be an estimate.
	estimated bool
	// checking is how many points are about to be recorded by a check run, or again.
	checking int
	// swept is how many points a matrix has asked for.
	swept int
	// noisy is how many points vary at random, and measuringNoise how many of them have not settled.
	noisy, measuringNoise int
	// answering are the points that have a result or may get one, by cost.
	answering ordered[*point]
}

func newCensus() census {
	return census{recorded: newOrdered(byCost), open: newOrdered(byCost), uncovered: newOrdered(byCost),
		started: newOrdered(byCost), misfits: newOrdered(byCost), answering: newOrdered(byCost)}
}

// count adds a point (1) or takes it out (-1).
func (c *census) count(pt *point, by int) {
	if pt.checking {
		c.checking += by
	}
	if pt.swept {
		c.swept += by
	}
	if pt.noise.isKnown {
		c.noisy += by
	}
	if pt.noise.isBeingMeasured {
		c.measuringNoise += by
	}
	c.answering.keep(pt, by > 0 && pt.mayAnswer)
	c.misfits.keep(pt, by > 0 && pt.misfit)
	switch {
	case pt.donor != nil:
		c.recorded.keep(pt, by > 0)
		c.recordedLengths.add(pt.cell.SeqLen, by)
	case pt.waits:
		c.open.keep(pt, by > 0)
		c.uncovered.keep(pt, by > 0 && !pt.covered)
		c.started.keep(pt, by > 0 && pt.started)
	default:
		return
	}
	c.lengths.add(pt.cell.SeqLen, by)
	c.batches.add(pt.cell.Batch, by)
}

func (c *census) noise() noise {
	return noise{isKnown: c.noisy > 0, isBeingMeasured: c.measuringNoise > 0}
}

// variesBatch reports whether batches take the place of lengths in the design:
// a training script is usually swept over batches at one or two lengths.
func (c *census) variesBatch() bool {
	return c.estimated && len(c.lengths) < fewestLengths && len(c.batches) >= fewestLengths
}

// design returns the points that are still to be recorded for a first program. With those that are recorded, they
// have designLengths lengths and two batch sizes, including both ends of each axis.
func (c *census) design() []*point {
	chosen := slices.Concat(slices.Collect(c.recorded.all), slices.Collect(c.started.all))
	batches := 2
	if c.variesBatch() {
		batches = designLengths
	}
	chosen = c.spanAxis(chosen, designLengths, func(pt *point) int { return pt.cell.SeqLen })
	chosen = c.spanAxis(chosen, batches, func(pt *point) int { return pt.cell.Batch })
	return chosen[c.recorded.len():]
}

// spanAxis adds open points to the chosen ones until they have both ends of an axis, and this many values on it.
// Of each value it takes the cheapest point.
func (c *census) spanAxis(chosen []*point, want int, valueOf func(*point) int) []*point {
	taken := lists.Distinct(chosen, valueOf)
	take := func(pt *point) {
		if !slices.Contains(taken, valueOf(pt)) {
			chosen = append(chosen, pt)
			taken = append(taken, valueOf(pt))
		}
	}
	cheapest := map[int]*point{}
	for _, pt := range c.likelyToFit(c.open) {
		if cheapest[valueOf(pt)] == nil {
			cheapest[valueOf(pt)] = pt
		}
	}
	values := slices.Clone(taken)
	for value := range cheapest {
		values = append(values, value)
	}
	slices.Sort(values)
	values = slices.Compact(values)
	for i, value := range spreadValues(values, want) {
		isEnd := i < 2
		if cheapest[value] != nil && (isEnd || countClusters(taken, values) < want) {
			take(cheapest[value])
		}
	}
	for pt := range c.open.all { // too few are far from a misfit
		if len(taken) >= want {
			break
		}
		take(pt)
	}
	return chosen
}

// countClusters counts some values of a sorted axis, those that lie close together as one. They tell a fit little
// more than one of them would.
func countClusters(values, axis []int) (clusters int) {
	reach := math.Pow(float64(axis[len(axis)-1])/float64(axis[0]), 1.0/clusterShare)
	end := 0.0
	for _, value := range slices.Sorted(slices.Values(values)) {
		if float64(value) > end {
			clusters++
			end = reach * float64(value)
		}
	}
	return clusters
}

// spreadValues picks up to n of some sorted values: both ends first, then those nearest to equal ratios between them.
func spreadValues(values []int, n int) []int {
	if len(values) < 2 {
		return values
	}
	first := values[0]
	last := values[len(values)-1]
	picked := []int{first, last}
	for i := 1; i < min(n, len(values))-1; i++ {
		target := float64(first) * math.Pow(float64(last)/float64(first), float64(i)/float64(n-1))
		nearest := 0
		least := math.Inf(1)
		for _, value := range values {
			distance := math.Abs(math.Log(float64(value) / target))
			if distance < least && !slices.Contains(picked, value) {
				nearest = value
				least = distance
			}
		}
		picked = append(picked, nearest)
	}
	return picked
}

// likelyToFit returns the points that are well below every misfit, the cheapest first.
func (c *census) likelyToFit(points ordered[*point]) (likely []*point) {
	for pt := range points.all {
		if c.misfits.len() > 0 && misfitRatio*pt.cost() > c.misfits.first().cost() {
			break
		}
		likely = append(likely, pt)
	}
	return likely
}

// pickNext returns the next point to record for a program that leaves some uncovered: the one that is farthest from
// all recordings. While recordings are under way, it returns those.
func (c *census) pickNext() []*point {
	if c.started.len() > 0 {
		return slices.Collect(c.started.all)
	}
	farthest := c.uncovered.first()
	most := 0.0
	for _, pt := range c.likelyToFit(c.uncovered) {
		distance := math.Inf(1)
		for other := range c.recorded.all {
			distance = min(distance, pt.distanceTo(other))
		}
		if distance > most {
			farthest = pt
			most = distance
		}
	}
	return []*point{farthest}
}

// distanceTo compares the ratios of two sizes. The length counts double, since memory grows with its square.
func (pt *point) distanceTo(other *point) float64 {
	logRatio := func(a, b int) float64 { return math.Log(float64(a) / float64(b)) }
	return math.Hypot(2*logRatio(pt.cell.SeqLen, other.cell.SeqLen), logRatio(pt.cell.Batch, other.cell.Batch))
}
