package evidence

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// highestFailureOf returns the highest quota under which a run of a record ran out of memory, or 0 if none did.
// It counts only runs on the named version of torch, or all runs if the name is empty.
func highestFailureOf(r *registry.Record, torch string) (quota proto.Bytes) {
	for _, run := range r.Runs {
		if run.Quota > quota && run.Outcome.Known() && run.Outcome.Verdict() == proto.VerdictFail && isTorch(run.Stack.Torch, torch) {
			quota = run.Quota
		}
	}
	return quota
}

// raiseAboveFailures raises a boundary above every quota under which a run of this size and these settings has failed.
// If test runs have not found the boundary, the job may need more still, so it also gets a margin.
func raiseAboveFailures(in *query, f finding) finding {
	settings, _ := in.settings()
	// A failure under another kind of quota counts too, unless the settings make a cap act differently from a full card.
	convert := f.Basis != answer.BasisBoundary && in.outside.recordings > 0 && !settings.Expandable && settings.GCThreshold == 0
	var failed proto.Bytes
	for r := range in.scope.failures.in(atSize(in.q.SeqLen, in.q.Batch)) {
		switch quota, ofAllocator := highestFailureOf(r, in.q.Torch), r.Cell.QuotaKind == proto.QuotaAllocator; {
		case quota == 0 || !in.sameSettings(r):
		case r.Cell.QuotaKind == in.q.Kind || convert && !ofAllocator && in.q.LimitsProcess():
			failed = max(failed, quota)
		case convert && ofAllocator && f.isFormula(): // a formula's value already has the margin for memory outside PyTorch
			failed = max(failed, (quota + in.outside.most + sizing.OutsidePyTorch.Fixed()).RoundUp(f.Step))
		case convert && ofAllocator:
			failed = max(failed, quota+in.outside.least)
		case convert:
			failed = max(failed, quota-in.outside.most)
		}
	}
	if failed == 0 || failed < f.Survive {
		return f
	}
	f.Survive = (failed + 1).RoundUp(f.Step)
	if f.NoRetry != nil && *f.NoRetry < f.Survive {
		f.NoRetry = nil
	}
	if f.Basis != answer.BasisBoundary {
		f.allowances.Boundary = f.Survive
		f.allowances, f.BandsKnown = f.allowances.Allow(sizing.FailedRun, ""), false
	}
	return f.withNote("a run of this size ran out of memory under %s, so the answer was raised above that", failed)
}
