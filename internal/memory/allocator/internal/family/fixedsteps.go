package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// A sweep often trains for a fixed number of steps, and evaluates a fixed number of samples. Both kinds of step begin
// with the same forward pass, so they are found as one loop, whose count no rule explains. But a training step is about
// twice as long. Without those steps, which are the same in every run, the rest goes through a data set.

// tryWithoutFixedSteps adds the loop that is left of some places without their first or their last kind of steps, and
// reports whether there is one.
func (f *loopFinder) tryWithoutFixedSteps(_ repeat, places [][]int) bool {
	own := places[f.example]
	var lengths []int
	for i := 1; i < len(own); i++ {
		lengths = append(lengths, own[i]-own[i-1])
	}

	first := findChange(lengths)
	if first == 0 {
		return false
	}
	last := len(own) - first
	fewest := slices.Min(lists.Map(places, func(ofRun []int) int { return len(ofRun) }))

	if first < fewest {
		later := lists.Map(places, func(ofRun []int) []int { return ofRun[first:] })
		if f.tryPlaces(repeat{at: own[first], period: lengths[first]}, later) {
			return true
		}
	}

	if last >= fewest {
		return false
	}
	earlier := lists.Map(places, func(ofRun []int) []int { return ofRun[:len(ofRun)-last] })
	return f.tryPlaces(repeat{at: own[0], period: lengths[0]}, earlier)
}

// findChange returns the index of the step whose length differs most from the one before it, or 0 if all are alike.
func findChange(lengths []int) (at int) {
	most := 1.0
	for i := 1; i < len(lengths); i++ {
		ratio := float64(max(lengths[i], lengths[i-1])) / float64(min(lengths[i], lengths[i-1]))
		if ratio > most {
			most = ratio
			at = i
		}
	}
	return at
}
