package facts

import (
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// SelectOnlyBisected iterates over the job's results in a domain that a binary search found without a stored replay.
func (k *Knowledge) SelectOnlyBisected(d proto.Domain) iter.Seq[*Fact] {
	isBisected := func(t *Traits) bool { return t.IsOnlyBisected && k.MatchesTorch(t) }
	return k.Measured.Select(Filter{Domain: d, Test: isBisected})
}

// ListUnrefusedTraces returns the cell's traces without the one that the leader has failed to replay. That one would
// fail again, and if it caused a panic, it would end the fit or the request that replays it.
func (f *Fact) ListUnrefusedTraces() []proto.Digest {
	p := f.Prediction
	wasRecordingRefused := p != nil && p.Refused != "" && p.Lesson == nil
	if !wasRecordingRefused {
		return f.Traces()
	}
	return slices.DeleteFunc(f.Traces(), func(trace proto.Digest) bool { return trace == p.Trace })
}

// MayBeReplayed reports whether the cell has a trace of the caching allocator. The store may still have lost it.
func (f *Fact) MayBeReplayed() bool {
	_, err := allocator.SettingsFromEnv(f.ReplayedCell().AllocatorEnv())
	return err == nil && len(f.ListUnrefusedTraces()) > 0
}

// UnhinderedQuota returns the lowest quota of some kind that is enough for all that the cell's recordings took without
// one, or 0 if that is not known. Such a quota never holds the allocator back, and nor does any larger one.
func (f *Fact) UnhinderedQuota(kind proto.QuotaKind) (quota proto.Bytes) {
	for i := range f.record.Runs {
		run := &f.record.Runs[i]
		peak := run.Meters.PeakReserved
		if kind != proto.QuotaAllocator {
			peak = run.Meters.ProcessPeak
		}
		if isRecording(run) && peak != nil {
			quota = max(quota, *peak)
		}
	}
	return quota
}

// IsUnhinderedBy reports whether a quota is at least the cell's UnhinderedQuota.
func (f *Fact) IsUnhinderedBy(kind proto.QuotaKind, quota proto.Bytes) bool {
	least := f.UnhinderedQuota(kind)
	return least > 0 && quota >= least
}

// HasPassedUnder reports whether the cell's runs have shown that exactly this quota is enough.
func (f *Fact) HasPassedUnder(kind proto.QuotaKind, quota proto.Bytes) bool {
	hasOnlyPassed := f.countProbes(quota, proto.VerdictPass) > 0 && f.countProbes(quota, proto.VerdictFail) == 0
	return (kind == f.Cell.QuotaKind && hasOnlyPassed) || f.IsUnhinderedBy(kind, quota)
}
