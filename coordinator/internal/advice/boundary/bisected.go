package boundary

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// A binary search can stop below a fail band, so it says nothing about the caps that it has not tried.

// mustPass reports whether an answer from a cell is trusted only with a quota that has passed there. A replay stands in
// for that run where none could show anything: under another kind of quota, and for a job whose runs differ.
func (q *Query) mustPass(cell *facts.Fact) bool {
	if cell.State != proto.CellBisected || q.BuiltIn != nil {
		return false
	}
	isSteady := !cell.Varies() && q.Noise() == 0
	return (isSteady && cell.Cell.QuotaKind == q.Kind) || !q.HasReplay(cell)
}

// DoubtBands returns a warning if a finding rests on a binary search, and some quota is not known to pass.
func (f Finding) DoubtBands(quota proto.Bytes) warning.Warning {
	cell := f.bisected
	if cell == nil || cell.HasPassedUnder(f.QuotaKind, quota) {
		return warning.Warning{}
	}
	search := wording.Bisection{SeqLen: cell.SeqLen, Batch: cell.Batch}
	search.CanPredict = cell.Traits.IsOnlyBisected && cell.MayBeReplayed()
	if safe := cell.UnhinderedQuota(f.QuotaKind); safe > 0 {
		search.SafeMargin = max(0, safe-f.Boundary).RoundUp(proto.DefaultStep)
	}
	return wording.BandsUnknown(search)
}

// HasReplay reports whether a replay shows under which caps a bisected cell of the query's size fails.
func (q *Query) HasReplay(cell *facts.Fact) bool {
	switch {
	case !cell.Traits.IsOnlyBisected:
		return true
	case q.Options.VerdictOnly:
		return cell.MayBeReplayed()
	}
	return q.replayAll(cell, cell.Cell.Step) > 0
}

// replayAll returns the highest boundary of those of a cell's traces that can be replayed, or 0 if none can.
func (q *Query) replayAll(cell *facts.Fact, step proto.Bytes) (highest proto.Bytes) {
	recorded, err := allocator.SettingsFromEnv(cell.ReplayedCell().AllocatorEnv())
	if err != nil || q.Models.Recording == nil {
		return 0
	}
	for _, trace := range cell.ListUnrefusedTraces() {
		p, _ := q.Models.ReplayRecording(q.Request(), trace, recorded, step) // zero after an error
		highest = max(highest, p.Boundary.Boundary)
	}
	return highest
}
