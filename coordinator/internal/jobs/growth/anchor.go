package growth

import (
	"cmp"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// After each submission, a job's largest old cell is recorded again before any new size runs. The largest shows growth
// best. This anchor is no sweep, and nothing is stored for it but its run, so a new leader finds it again by itself.
// New sizes wait only while it is in work or has a task, which every agent that could run them can run too.

// mostAnchorRuns is how many runs may come to nothing before the new sizes go ahead without an anchor.
const mostAnchorRuns = 3

// place is what a cell asks of a GPU. Most cells name no torch and no CUDA.
type place struct{ gpu, driver, torch, cuda string }

func placeOf(c *proto.Cell) place { return place{c.GPU, c.Driver, c.Torch, c.CUDA} }

// round is what the runs of one plan have in common.
type round struct {
	// isPlanned has the cells that are about to get a task.
	isPlanned map[registry.Key]bool
	judgeGPUs func() inventory.Verdicts
}

// PutAnchorsFirst returns the planned runs without those at new sizes that have to wait, and with their anchors.
// timeoutOf gives the seconds that a run of a cell may take.
func (d *Detector) PutAnchorsFirst(
	v registry.View, planned []registry.IssueRequest, timeoutOf func(proto.Cell) int,
) []registry.IssueRequest {
	d.follow(v)
	now := round{
		isPlanned: map[registry.Key]bool{},
		judgeGPUs: sync.OnceValue(func() inventory.Verdicts { return inventory.Judge(v) }),
	}
	for _, request := range planned {
		now.isPlanned[request.Key] = true
	}
	var anchors, others []registry.IssueRequest
	for _, request := range planned {
		anchor := d.findAnchor(v.Records.Get(request.Key), now)
		switch {
		case anchor == nil || anchor.Key == request.Key:
			others = append(others, request)
		case anchor.Settled != nil && len(anchor.Open) == 0 && !now.isPlanned[anchor.Key]:
			now.isPlanned[anchor.Key] = true
			anchors = append(anchors, registry.IssueRequest{
				Key:            anchor.Key,
				Kind:           proto.TaskRecord,
				TimeoutSeconds: timeoutOf(anchor.Cell),
				Repeat:         true,
			})
		}
	}
	return append(anchors, others...)
}

// findAnchor returns the cell that has to run before a record, or nil. The record may be nil.
func (d *Detector) findAnchor(r *registry.Record, now round) *registry.Record {
	if r == nil || r.Recheck != nil {
		return nil
	}
	// The size of a finished cell that was only predicted may still be new.
	if r.Settled != nil && r.Recording() != nil {
		return nil
	}
	j := d.jobOf(r)
	j.advance(d.view.AppliedIndex + 1)
	old := j.listOldCells(d.view, placeOf(&r.Cell))
	if len(old) == 0 || !dependsOnAnchor(d.view, r, j.current) {
		return nil
	}
	size := facts.Size{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch}
	on := old[0].stack
	on.rounding = describeRounding(r.ReplayedCell())
	hasOldSizeRun := j.repeatedTokens[j.current] >= min(countTokens(size), countTokens(old[0].Size))
	if hasOldSizeRun || j.findOldPeak(on, size) > 0 {
		return nil
	}
	// A run under another torch would show nothing, and stay among the old cell's results.
	if now.judgeGPUs().WouldChangeTorch(r.Key.Origin, r.Cell, on.torch) {
		return nil
	}
	return j.chooseAnchor(d.view, old, now)
}

// listOldCells returns the recordings that earlier sweeps have made of their cells in a place, the largest first.
func (j *job) listOldCells(v registry.View, at place) []sample {
	if old, isListed := j.anchors[at]; isListed {
		return old
	}
	var old []sample
	for id, s := range j.recorded {
		r := v.Records.Get(registry.Key{Origin: j.workload.origin, Cell: id})
		if s.index < j.current.index && len(r.Sweeps) > 0 && placeOf(&r.Cell) == at {
			old = append(old, s)
		}
	}
	slices.SortFunc(old, func(a, b sample) int {
		return cmp.Or(cmp.Compare(countTokens(b.Size), countTokens(a.Size)), b.Size.Compare(a.Size),
			cmp.Compare(a.cell, b.cell))
	})
	if j.anchors == nil {
		j.anchors = map[place][]sample{}
	}
	j.anchors[at] = old
	return old
}

// chooseAnchor returns the first of the old cells that is in work anyway, or can be recorded again. It passes over one
// that has failed in this sweep, and returns nil once one has passed.
func (j *job) chooseAnchor(v registry.View, old []sample, now round) *registry.Record {
	failures := 0
	for _, s := range old {
		r := v.Records.Get(registry.Key{Origin: j.workload.origin, Cell: s.cell})
		tried := readAnchorRuns(r, j.current.index)
		failures += tried.failures
		switch {
		case tried.hasPassed, failures >= mostAnchorRuns:
			return nil
		case tried.isToBlame:
		case r.Settled == nil, len(r.Open) > 0, now.isPlanned[r.Key], canRecordAgain(r):
			return r
		}
	}
	return nil
}

// anchorRuns is what has come of an old cell's runs in the current sweep.
type anchorRuns struct {
	hasPassed bool
	// failures counts the recordings that came to nothing. isToBlame says that one of them was not just disturbed.
	failures  int
	isToBlame bool
}

func readAnchorRuns(r *registry.Record, since uint64) (tried anchorRuns) {
	for i := range r.Runs {
		switch run := &r.Runs[i]; {
		case run.Index < since:
		case isWhole(&r.Cell, run):
			tried.hasPassed = true
		case run.Kind == proto.TaskRecord:
			tried.failures++
			tried.isToBlame = tried.isToBlame || run.Outcome.Verdict() != proto.VerdictElsewhere
		}
	}
	return tried
}

func canRecordAgain(r *registry.Record) bool {
	hasResult := r.Settled != nil && r.State() != proto.CellFailed && r.State() != proto.CellCancelled
	return hasResult && r.Recording() != nil
}

// dependsOnAnchor reports whether it takes an anchor to tell what a cell's run at a new size means, if it is issued
// during some sweep. A check run that an earlier sweep pays for is still part of that sweep.
func dependsOnAnchor(v registry.View, r *registry.Record, during sweep) bool {
	if own := findOwnSweep(v, r, during); own != nil {
		return !getsSpotCheck(v, r, own)
	}
	return r.Check == nil || r.Check.Sweep == during.id
}

// findOwnSweep returns the last sweep that had asked for a cell by the time of another one, or nil.
func findOwnSweep(v registry.View, r *registry.Record, during sweep) *registry.Sweep {
	for _, id := range slices.Backward(r.Sweeps) {
		if own := v.Sweeps[id]; own != nil && own.Index <= during.index {
			return own
		}
	}
	return nil
}

// getsSpotCheck reports whether a sweep's cell is a reported size whose miss would have all old cells recorded again.
// That takes agents that watch the job's files.
func getsSpotCheck(v registry.View, r *registry.Record, sweep *registry.Sweep) bool {
	if !sweep.IsForReport() || sweep.Reported.Limit == 0 {
		return false
	}
	for id, gpu := range v.Inventory.GPUs {
		isOnPool := gpu.Stack.Pool(gpu.Origin) == proto.PoolOf(r.Key.Origin, r.Cell.GPU, r.Cell.Driver)
		if isOnPool && v.JobOn(id, r.Cell.Workload).Status == registry.JobKnown {
			return true
		}
	}
	return false
}
