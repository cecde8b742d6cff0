package registry

import (
	"maps"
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
	if !r.hasSettledBefore(run.Index) {
		return false
	}
	isFromSpotCheck := KeyOfTask(run.Task) != r.Key
	repeatsIt := func(id proto.MatrixID) bool {
		sweep := v.Sweeps[id]
		return sweep != nil && repeats(sweep.Rollout) > 0 && sweep.Index < run.Index
	}
	return !isFromSpotCheck && !slices.ContainsFunc(r.Sweeps, repeatsIt)
}

func (r *Record) hasSettledBefore(index uint64) bool {
	return r.Settled != nil && r.Settled.Index < index
}

// anchorIndex follows the few records that have had a task since they settled. The zero value is ready.
type anchorIndex struct {
	records Records
	ranOn   map[Key]*Record
}

func (a *anchorIndex) follow(records Records) {
	if a.ranOn == nil {
		a.ranOn = map[Key]*Record{}
	}
	for before, after := range records.Since(a.records) {
		if before != nil {
			delete(a.ranOn, before.Key)
		}
		if after == nil || after.Settled == nil || len(after.Sweeps) == 0 {
			continue
		}
		hasLaterRun := len(after.Runs) > 0 && after.hasSettledBefore(after.Runs[len(after.Runs)-1].Index)
		if hasLaterRun || len(after.Open) > 0 {
			a.ranOn[after.Key] = after
		}
	}
	a.records = records
}

// list returns the runs of a sweep's anchors in any order, and how many more have been issued.
func (a *anchorIndex) list(v View, sweep *Sweep) (runs []Run, open int) {
	a.follow(v.Records)
	for _, r := range a.ranOn {
		isOwn := func(run Run) bool { return v.isAnchorRun(r, run) && v.isLastSweepOf(r, sweep, run.Index) }
		runs = append(runs, lists.Keep(r.Runs, isOwn)...)
		for _, o := range r.Open {
			if isOwn(Run{Task: o.Task.ID, Index: uint64(o.Task.Fence)}) {
				open++
			}
		}
	}
	return runs, open
}

// isLastSweepOf reports whether a sweep was the last with cells of a record's job before a raft index.
func (v View) isLastSweepOf(r *Record, sweep *Sweep, index uint64) bool {
	if sweep.Index >= index || !v.hasJobOf(sweep, r) {
		return false
	}
	for _, other := range v.Sweeps {
		if sweep.Index < other.Index && other.Index < index && v.hasJobOf(other, r) {
			return false
		}
	}
	return true
}

// hasJobOf reports whether a sweep has a cell that runs the same program as a record, at any size and on any GPU.
func (v View) hasJobOf(sweep *Sweep, r *Record) bool {
	if sweep.Origin != r.Key.Origin {
		return false
	}
	for _, id := range sweep.Cells {
		other := v.RecordOf(sweep, id).Cell
		if other.Workload.Name != r.Cell.Workload.Name { // a sweep has one name
			return false
		}
		hasSameSettings := other.Workload.Equal(r.Cell.Workload) && other.ChunkSize == r.Cell.ChunkSize
		if hasSameSettings && maps.Equal(other.ProgramEnv(), r.Cell.ProgramEnv()) {
			return true
		}
	}
	return false
}
