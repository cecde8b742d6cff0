package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// WithoutAnchorRuns returns a record as its sweeps show it. An anchor's run is stored with an old cell, but was made
// for a later sweep of other sizes; see package growth. It must not change the results of a sweep that has ended.
func (v View) WithoutAnchorRuns(r *Record) *Record {
	isAnchorRun := func(run Run) bool { return v.isAnchorRun(r, run) }
	if !slices.ContainsFunc(r.Runs, isAnchorRun) {
		return r
	}
	shown := *r
	shown.Runs = lists.Keep(r.Runs, func(run Run) bool { return !isAnchorRun(run) })
	return &shown
}

// isAnchorRun reports whether a finished cell ran although no sweep had asked to repeat it. Nothing marks such a run.
func (v View) isAnchorRun(r *Record, run Run) bool {
	isAfterResult := r.Settled != nil && run.Index > r.Settled.Index
	if !isAfterResult {
		return false
	}
	isFromSpotCheck := KeyOfTask(run.Task) != r.Key
	repeatsIt := func(id proto.MatrixID) bool {
		sweep := v.Sweeps[id]
		return sweep != nil && repeats(sweep.Rollout) > 0 && sweep.Index < run.Index
	}
	return !isFromSpotCheck && !slices.ContainsFunc(r.Sweeps, repeatsIt)
}
