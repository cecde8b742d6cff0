package family

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// Package jumps knows only the peaks, and finds a jump wherever its few curves end. Variants know each tensor. Where
// their formulas explain the runs, the only jumps are those between variants.

// slack says how far a prediction of some peak may be off.
type slack func(peak int64) int64

func halfOfJump(peak int64) int64 { return jumps.Least(peak) / 2 }

func (s slack) orJump(peak int64) int64 { return max(s(peak), jumps.Least(peak)) }

// findRoughSlack returns that of a model whose answers get an allowance. The runs are sorted by compareWork.
func findRoughSlack(runs []specimen) slack {
	tensors := findFixedTensors(runs)
	var fixed int64
	for _, run := range []specimen{runs[0], runs[len(runs)-1]} {
		grows := tensors.listGrowing(run.sizes)
		fixed = max(fixed, caching.InspectPeak(run.rebuild(), func(i int) bool { return grows[i] }).Fixed)
	}
	return func(peak int64) int64 { return max(peak/tolerance.Low, (peak-fixed)/tolerance.Rough) }
}

// simplifySides returns fewer sides for some runs if their variants allow that. f is the model of all runs together.
func (f *Family) simplifySides(sides [][]jumps.Size, runs []jumps.Run, rough slack) [][]jumps.Size {
	if fewer := f.splitByVariants(runs); fewer != nil && len(fewer) < len(sides) {
		return fewer
	}
	// Many small jumps would take all check runs to locate, and leave each side too few recordings for its formulas.
	small := func(peak int64) int64 { return max(rough(peak), 2*jumps.Least(peak)) }
	if f.leavesNoJump(runs, small) {
		return [][]jumps.Size{listRunSizes(runs)}
	}
	return sides
}

// leavesNoJump reports whether the variants explain all runs closely enough, and none gives way to another that differs
// by more.
func (f *Family) leavesNoJump(runs []jumps.Run, allowed slack) bool {
	splits := func(order monomial) bool { return len(f.splitInOrder(runs, order, allowed.orJump)) > 1 }
	return f.comesWithin(runs, allowed) && !slices.ContainsFunc(listOrders(), splits)
}

// splitByVariants returns several sides within which the variants explain each run, or nil.
func (f *Family) splitByVariants(runs []jumps.Run) [][]jumps.Size {
	if !f.hasFormulas() {
		return nil
	}
	for _, order := range listOrders() {
		sides := f.splitInOrder(runs, order, jumps.Least)
		isUnexplained := func(side []jumps.Run) bool { return !f.leavesNoJump(side, halfOfJump) }
		if len(sides) > 1 && !slices.ContainsFunc(sides, isUnexplained) {
			return lists.Map(sides, listRunSizes)
		}
	}
	return nil
}

func listRunSizes(runs []jumps.Run) []jumps.Size {
	return lists.Map(runs, func(r jumps.Run) jumps.Size { return r.Size })
}

// splitInOrder ends a side where no variant goes on, and that of one run misses the next. Batches of one have their own
// variants in any case, so they are compared with each other, and need no side if batches of two have run.
func (f *Family) splitInOrder(runs []jumps.Run, order monomial, allowed slack) (sides [][]jumps.Run) {
	position := func(r jumps.Run) float64 { return order.value(cellOf(r.Size)) }
	runs = slices.SortedStableFunc(slices.Values(runs), func(a, b jumps.Run) int {
		return cmp.Compare(position(a), position(b))
	})
	first := 0
	for i := 1; i < len(runs); i++ {
		below := runs[i-1]
		above := runs[i]
		goesOn := func(v *piece) bool {
			isBelow := func(c cell) bool { return order.value(c) <= position(below) }
			isAbove := func(c cell) bool { return order.value(c) >= position(above) }
			return slices.ContainsFunc(v.own, isBelow) && slices.ContainsFunc(v.own, isAbove)
		}
		endsSingles := order.l == 0 && above.Batch == 2
		if endsSingles || slices.ContainsFunc(f.variants, goesOn) {
			continue
		}
		below, above = findAlikeAround(runs, i)
		if !f.predicts(below, above, allowed) || !f.predicts(above, below, allowed) {
			sides = append(sides, runs[first:i])
			first = i
		}
	}
	return append(sides, runs[first:])
}

// findAlikeAround returns the last run before a place and the first from there on. If only one of them is a batch of
// one, it takes the nearest pair of which both or neither are, as far as there is one.
func findAlikeAround(runs []jumps.Run, place int) (below, above jumps.Run) {
	areAlike := func(a, b jumps.Run) bool { return (a.Batch == 1) == (b.Batch == 1) }
	for _, below := range slices.Backward(runs[:place]) {
		for _, above := range runs[place:] {
			if areAlike(below, above) {
				return below, above
			}
		}
	}
	return runs[place-1], runs[place]
}

// predicts reports whether the variant of one run has the peak of another.
func (f *Family) predicts(from, to jumps.Run, allowed slack) bool {
	isOther := func(r owned) bool { return r.cell == cellOf(from.Size) }
	near, all := countNear(lists.Keep(f.listOthers(cellOf(to.Size)), isOther), to, allowed)
	return near > 0 && near == all
}

// comesWithin reports whether the others among some runs give each one only scenarios with about its peak. Where a rule
// explains the variants, one such scenario is enough: the others are there because the divisor is not known yet.
func (f *Family) comesWithin(runs []jumps.Run, allowed slack) bool {
	if !f.hasFormulas() {
		return false
	}
	hasRule := f.knowsFalls()
	sizes := listRunSizes(runs)
	isAmong := func(r owned) bool { return slices.Contains(sizes, r.size()) }
	return !slices.ContainsFunc(runs, func(run jumps.Run) bool {
		near, all := countNear(lists.Keep(f.listOthers(cellOf(run.Size)), isAmong), run, allowed)
		return near == 0 || (near < all && !hasRule)
	})
}

// countNear returns how many of the scenarios that other runs give a run have about its peak, and how many there are.
func countNear(others []owned, run jumps.Run, allowed slack) (near, all int) {
	scenarios := forecast(others, cellOf(run.Size))
	isNear := func(p *Program) bool { return distance(findPeakBytes(p), run.Peak) < allowed(run.Peak) }
	return len(lists.Keep(scenarios, isNear)), len(scenarios)
}
