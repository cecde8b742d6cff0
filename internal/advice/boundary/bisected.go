package boundary

import (
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// DoubtBisection returns a warning if nothing shows whether a cell of the query's size fails under a cap above its
// boundary. A binary search can stop below such a fail band, and only a replay finds it. Fail bands come from the
// caching allocator, so a job that uses another backend gets no warning.
func (q *Query) DoubtBisection(cell *facts.Fact) warning.Warning {
	needsReplay := cell.Traits.IsOnlyBisected && q.BuiltIn == nil && q.Models.Settings.IsModelled
	if !needsReplay || isAboveFailBands(cell) || q.canReplay(cell) {
		return warning.Warning{}
	}
	return wording.UnreplayedBisection(cell.SeqLen, cell.Batch)
}

func (q *Query) canReplay(cell *facts.Fact) bool {
	if q.Options.VerdictOnly {
		return len(listUnrefusedTraces(cell)) > 0
	}
	return q.replayAll(cell, cell.Cell.Step) > 0
}

// listUnrefusedTraces returns a cell's traces without the one that the leader has failed to replay. That one would
// fail again, and if it caused a panic, it would end the fit or the request that replays it.
func listUnrefusedTraces(cell *facts.Fact) []proto.Digest {
	p := cell.Prediction
	wasRecordingRefused := p != nil && p.Refused != "" && p.Lesson == nil
	if !wasRecordingRefused {
		return cell.Traces()
	}
	return slices.DeleteFunc(cell.Traces(), func(trace proto.Digest) bool { return trace == p.Trace })
}

// isAboveFailBands reports whether a cell's boundary is a cap of at least what its job reserves without one. Such a cap
// never holds the allocator back, and nor does any larger one.
func isAboveFailBands(cell *facts.Fact) bool {
	hasPeak := cell.Recording != nil && cell.Recording.PeakReserved != nil
	return hasPeak && cell.Cell.QuotaKind == proto.QuotaAllocator && cell.Boundary() >= *cell.Recording.PeakReserved
}

// replayAll returns the highest boundary of those of a cell's traces that can be replayed, or 0 if none can.
func (q *Query) replayAll(cell *facts.Fact, step proto.Bytes) (highest proto.Bytes) {
	recorded, err := allocator.SettingsFromEnv(cell.Cell.AllocatorEnv())
	if err != nil || q.Models.Recording == nil {
		return 0
	}
	for _, trace := range listUnrefusedTraces(cell) {
		p, _ := q.Models.ReplayRecording(q.Request(), trace, recorded, step) // zero after an error
		highest = max(highest, p.Boundary.Boundary)
	}
	return highest
}
