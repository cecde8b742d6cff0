package facts

import (
	"slices"
)

// FindFitBefore returns the last finished fit of a group from before a raft index, or nil if it has none that still
// stands. current is the group's newest.
func (r Reader) FindFitBefore(current *Fit, index uint64) *Fit {
	for _, set := range slices.Backward(r.View.Revisions(current.Key)) {
		if set.Retracted > 0 {
			return nil
		}
		if set.Index < index && set.IsFinished() {
			return r.FitOf(set)
		}
	}
	return nil
}
