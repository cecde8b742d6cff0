package allocator

import "slices"

// The orders that are replayed for one question often begin with the same inputs, and are
// replayed again under each higher limit. So a Series saves the allocator's state after the
// first inputs, and resumes from the latest state that the new limit would have reached too.

const (
	maxSavedInputs = 10
	maxSavedBytes  = 64 << 20
)

// savedState is a replay after some inputs.
type savedState struct {
	run     *replay   // nil before the first input
	results [][]int32 // the blocks of the results that are kept
	next    map[SeriesInput]*savedState
}

// seriesStyle holds the options on which a replay depends, apart from its limit.
type seriesStyle struct {
	settings   Settings
	kind       LimitKind
	layout     Layout
	keep       int
	emptyCache bool
}

// findSaved returns the latest saved state that holds under o.Limit, and how many of the inputs
// lie behind it. It returns nil where the gate does not note all that depends on the limit.
func (s *Series) findSaved(inputs []SeriesInput, o SeriesOptions) (latest *savedState, done int) {
	if o.Limit <= 0 || o.Settings.GCThreshold > 0 {
		return nil, 0
	}
	style := seriesStyle{o.Settings, o.Kind, o.Layout, o.Keep, o.EmptyCache}
	if s.saved[style] == nil {
		s.saved[style] = &savedState{next: map[SeriesInput]*savedState{}}
	}
	latest = s.saved[style]
	for i, state := 0, latest; i < len(inputs) && state.next[inputs[i]] != nil; i++ {
		state = state.next[inputs[i]]
		if g := &state.run.a.gate; g.passed <= o.Limit && (g.refused == 0 || o.Limit < g.refused) {
			latest, done = state, i+1
		}
	}
	return latest, done
}

// save stores r as the state that follows before by one input. It returns nil if there is no room.
func (s *Series) save(before *savedState, in SeriesInput, r *replay, results [][]int32) *savedState {
	state := before.next[in]
	if state == nil {
		if s.savedBytes += r.bytes(); s.savedBytes > maxSavedBytes {
			return nil
		}
		state = &savedState{run: &replay{}, next: map[SeriesInput]*savedState{}}
		before.next[in] = state
	}
	state.run.copyFrom(r)
	state.run.p, state.results = nil, slices.Clone(results) // a pass is large, and the next input brings its own
	return state
}
