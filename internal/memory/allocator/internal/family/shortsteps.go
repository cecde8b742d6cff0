package family

import "slices"

// The last step of a pass may not look like the others from its third tensor on. A batch of one needs fewer copies,
// and attention splits a small batch differently. Such a step is sought where the next full one would have begun.

// fewestInProportion is how many of a short step's first tensors must be smaller by the same factor.
const fewestInProportion = 2

// addShortSteps returns the places of each run with those of such steps, and whether it added any. The first step of
// a validation can look like one too. So a run stays as it is if it already follows the rules of the clear runs.
func (f *loopFinder) addShortSteps(places [][]int, period int) (completed [][]int, added bool) {
	var clearRuns []specimen
	var clearStarts [][]stepStart
	for i, own := range places {
		completed = append(completed, completeRows(f.tensors[i], own, period))
		if len(completed[i]) == len(own) {
			clearRuns = append(clearRuns, f.runs[i])
			clearStarts = append(clearStarts, f.listStartsWith(i, own))
		}
	}
	passes, err := findPasses(clearRuns, clearStarts)
	for i, own := range places {
		if err == nil && len(completed[i]) > len(own) {
			if _, misfit := planRecorded(passes, f.runs[i].cell, f.listStartsWith(i, own)); misfit == nil {
				completed[i] = own
			}
		}
		added = added || len(completed[i]) > len(own)
	}
	return completed, added
}

// completeRows returns a run's places, with a short step after each full one that no other follows in time.
func completeRows(tensors []allocation, places []int, period int) (completed []int) {
	for i, at := range places {
		completed = append(completed, at)
		next := len(tensors)
		if i+1 < len(places) {
			next = places[i+1]
		}
		spacing := period
		isShort := false
		if i > 0 && at-places[i-1] <= next-at { // a longer distance before it lay between two passes
			spacing = at - places[i-1]
			isShort = tensors[at].size < tensors[places[i-1]].size
		}
		if isShort || next-at <= spacing+spacing/2 {
			continue
		}
		end := min(at+spacing+spacing/2, next-spacing/2)
		if short, found := findShortStep(tensors[at:end], spacing); found {
			completed = append(completed, at+short)
		}
	}
	return completed
}

// findShortStep returns the place after a full step whose first tensors are most like that step's, only smaller.
// Of equally good places it takes the one nearest to the spacing.
func findShortStep(tensors []allocation, spacing int) (best int, found bool) {
	most := fewestInProportion
	distance := func(at int) int { return max(at-spacing, spacing-at) }
	for at := max(1, spacing/2); at+fewestAtStart <= len(tensors); at++ {
		n := countInProportion(tensors[:fewestAtStart], tensors[at:])
		isAsGood := n == most && (!found || distance(at) < distance(best))
		if n > most || isAsGood {
			best = at
			most = n
			found = true
		}
	}
	return best, found
}

// countInProportion returns how many of the first tensors are smaller by the same factor as the very first one.
func countInProportion(full, short []allocation) int {
	shares := make([]float64, len(full))
	for i := range full {
		shares[i] = float64(short[i].size) / float64(full[i].size)
	}
	livesAsLong := short[0].pattern&lifetimeBits == full[0].pattern&lifetimeBits
	if shares[0] >= 1 || !livesAsLong {
		return 0
	}
	return countEqual(shares)[shares[0]]
}

// listStartsWith returns the starts of a run's steps, if the next loop has these places.
func (f *loopFinder) listStartsWith(run int, places []int) []stepStart {
	return addStarts(slices.Clone(f.starts[run]), f.tensors[run], places, f.loops)
}
