package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// The orders that are replayed for one question often begin with the same inputs, and are
// replayed again under each higher limit. So a Series saves the allocator's state after the
// first inputs, and resumes from the latest state that the new limit would have reached too.
// States are large, so there is room for few. Results are small, and it keeps many more of them.

const (
	maxSavedInputs = 10
	maxSavedBytes  = 64 << 20
	maxPassedRuns  = 1 << 14
)

// savedState is a replay after some inputs.
type savedState struct {
	run     *caching.Run // nil before the first input
	results [][]int32    // the blocks of the results that are kept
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

func (o *SeriesOptions) style() seriesStyle {
	return seriesStyle{o.Settings, o.Kind, o.Layout, o.Keep, o.EmptyCache}
}

// limitIsNoted reports whether Run.Limits notes all that depends on the limit.
func (o *SeriesOptions) limitIsNoted() bool { return o.Limit > 0 && o.Settings.GCThreshold == 0 }

// seriesRun names a replay of some inputs, apart from its limit.
type seriesRun struct {
	style  seriesStyle
	inputs string
}

// seriesOutcome is the result of a replay, with the limits for which it holds.
type seriesOutcome struct {
	SeriesResult
	limits caching.LimitRange
}

// recallOrReplay is replayUnderOneRule, unless these inputs have passed under an equivalent limit.
func (s *Series) recallOrReplay(inputs []SeriesInput, o SeriesOptions) (SeriesResult, error) {
	if !o.limitIsNoted() || len(inputs) > maxSavedInputs {
		run, err := s.replayUnderOneRule(inputs, o)
		return run.SeriesResult, err
	}
	var text []byte
	for _, in := range inputs {
		text = fmt.Appendf(text, "%d %d %p,", in.SeqLen, in.Batch, in.Family) // s.others keeps the family alive
	}
	key := seriesRun{o.style(), string(text)}
	if run, known := s.passed[key]; known && run.limits.Contains(o.Limit) {
		run.Limit = o.Limit
		return run.SeriesResult, nil
	}
	run, err := s.replayUnderOneRule(inputs, o)
	if err == nil && !run.OOM && run.Limit == o.Limit && len(s.passed) < maxPassedRuns {
		s.passed[key] = run
	}
	return run.SeriesResult, err
}

// findSaved returns the latest saved state that holds under o.Limit, and how many of the inputs
// lie behind it. It returns nil where Run.Limits does not note all that depends on the limit.
func (s *Series) findSaved(inputs []SeriesInput, o SeriesOptions) (latest *savedState, done int) {
	if !o.limitIsNoted() {
		return nil, 0
	}
	style := o.style()
	if s.saved[style] == nil {
		s.saved[style] = &savedState{next: map[SeriesInput]*savedState{}}
	}
	latest = s.saved[style]
	for i, state := 0, latest; i < len(inputs) && state.next[inputs[i]] != nil; i++ {
		state = state.next[inputs[i]]
		if state.run.Limits().Contains(o.Limit) {
			latest, done = state, i+1
		}
	}
	return latest, done
}

// save stores r as the state that follows before by one input. It returns nil if there is no room.
func (s *Series) save(before *savedState, in SeriesInput, r *caching.Run, results [][]int32) *savedState {
	state := before.next[in]
	if state == nil {
		s.savedBytes += r.Bytes()
		if s.savedBytes > maxSavedBytes {
			return nil
		}
		state = &savedState{run: &caching.Run{}, next: map[SeriesInput]*savedState{}}
		before.next[in] = state
	}
	state.run.CopyFrom(r)
	state.results = slices.Clone(results)
	return state
}
