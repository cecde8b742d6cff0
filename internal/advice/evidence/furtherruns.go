package evidence

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// No answer lies below a run. A cell's result comes from one recording, and this file covers the others: those for a
// report, a spot check or a comparison.

// raiseToFurtherRuns raises a boundary by as much as a further recording of its size exceeded the first.
func raiseToFurtherRuns(in *query, f finding) finding {
	f = raiseToFirstRun(in, f)
	excess := in.findExcess(in.here, (*registry.Record).Excess).RoundUp(f.Step)
	if excess == 0 {
		return f
	}
	f.Boundary += excess
	f.BandsKnown = false
	f.NoRetry = nil
	if f.peak > 0 {
		f.peak += excess
	}
	return f.withNote("another run of this size took %s more, so the answer includes that", excess)
}

// raiseToFirstRun raises a boundary that test runs found below the tensors of the cell's own recording, as they can if
// the job's peak varies. A job that adapts to its cap does need less.
func raiseToFirstRun(in *query, f finding) finding {
	for _, r := range in.here {
		run := r.Recording()
		isSearched := r.Key.Cell == f.CellID && isTested(r) && r.State() != proto.CellAdaptive
		if !isSearched || run == nil || run.Index > r.Settled.Index {
			continue
		}
		tensors := run.Meters.PeakAllocated
		tookLess := func(test registry.Run) bool {
			hasPassed := test.Kind == proto.TaskProbe && test.Outcome.Verdict() == proto.VerdictPass
			return hasPassed && test.Quota == f.Boundary
		}
		if tensors != nil && *tensors > f.Boundary+registry.Tolerance && slices.ContainsFunc(r.Runs, tookLess) {
			f.Boundary = in.underQuotaKind(*cmp.Or(run.Meters.PeakReserved, tensors)).RoundUp(f.Step)
			f.NoRetry = nil
			return f.withNote("its recording took more than its test runs, so the answer was raised to that")
		}
	}
	return f
}

// furtherNeed returns the cap that a cell's further recordings need if they exceed its result, and otherwise 0.
func furtherNeed(r *registry.Record) proto.Bytes {
	if r.Excess() == 0 {
		return 0
	}
	return r.AllocatorNeed()
}

// findExcess returns the largest excess among some records of one size. Those with other allocator settings count only
// if none with the job's own has been recorded.
func (in *query) findExcess(here []*registry.Record, excessOf func(*registry.Record) proto.Bytes) (most proto.Bytes) {
	own := lists.Keep(here, in.sameSettings)
	if slices.ContainsFunc(own, func(r *registry.Record) bool { return r.Recording() != nil }) {
		here = own
	}
	for _, r := range here {
		if in.isOfTorch(r) {
			most = max(most, excessOf(r))
		}
	}
	return most
}
