package evidence

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// highestFailureOf returns the highest memory limit under which a job ran out of memory, or 0 if it never did. It
// counts only runs on the given torch version, or all runs if that version is empty.
func highestFailureOf(r *registry.Record, torch string) (quota proto.Bytes) {
	for _, run := range r.Runs {
		if run.Quota > quota && run.Outcome.Known() && run.Outcome.Verdict() == proto.VerdictFail && answer.IsVersion(run.Stack.Torch, torch) {
			quota = run.Quota
		}
	}
	return quota
}

// raiseAboveFailures raises a job's estimated memory need above every limit under which the same job has run out of
// memory. Unless real runs have found the exact need, it also adds a safety margin.
func raiseAboveFailures(in *query, f finding) finding {
	settings := in.scope.settings
	// A failure under an allocator limit also tells us about process limits, and the reverse. That does not hold with
	// expandable segments or garbage collection, where the allocator treats its own limit differently from a full GPU.
	convert := f.Basis != answer.BasisBoundary && in.outside.recordings > 0 && !settings.Expandable && settings.GCThreshold == 0
	var failed proto.Bytes
	for r := range in.scope.failures.in(atSize(in.q.SeqLen, in.q.Batch)) {
		switch quota, ofAllocator := highestFailureOf(r, in.q.Torch), r.Cell.QuotaKind == proto.QuotaAllocator; {
		case quota == 0 || !in.sameSettings(r):
		case r.Cell.QuotaKind == in.q.Kind || convert && !ofAllocator && in.q.LimitsProcess():
			failed = max(failed, quota)
		case convert && ofAllocator && f.allowances.Kind == sizing.Bound && f.Checked != nil:
			// The formula's limit includes a margin for memory outside PyTorch, so add it here too.
			failed = max(failed, (quota + in.outside.most + sizing.OutsidePyTorch.Fixed()).RoundUp(f.Step))
		case convert && ofAllocator:
			failed = max(failed, quota+in.outside.least)
		case convert:
			failed = max(failed, quota-in.outside.most)
		}
	}
	if failed == 0 || failed < f.Boundary {
		return f
	}
	f.Boundary = (failed + 1).RoundUp(f.Step)
	for _, r := range in.here { // the failure says only what is too little, but a recording's peak is enough
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && in.sameSettings(r) && f.Basis != answer.BasisBoundary && !in.q.LimitsProcess() {
			f.Boundary = max(f.Boundary, run.Meters.PeakReserved.RoundUp(f.Step))
		}
	}
	if f.NoRetry != nil && *f.NoRetry < f.Boundary {
		f.NoRetry = nil
	}
	if f.Basis != answer.BasisBoundary {
		f.allowances.Boundary = f.Boundary
		f.allowances, f.BandsKnown = f.allowances.Allow(sizing.FailedRun, "a real run ran out of memory under a lower cap"), false
	}
	return f.withNote("a run of this size ran out of memory under %s, so the answer was raised above that", failed)
}
