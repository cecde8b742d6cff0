package plan

import (
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// testCap runs a bisected cell once under the quota that its answers will have, since a fail band may lie above the
// edge that the search has found, and those answers are trusted only if their quota has passed. If the run fails, the
// search goes on above it.
func testCap(rec *registry.Record, result registry.Settlement, on card) (_ step, isWanted bool) {
	if result.State != proto.CellBisected || varies(rec) {
		return step{}, false
	}
	e := sizing.Evidence{Boundary: result.Boundary.Boundary, Step: gridOf(rec.Cell)}
	e.WholeProcess = rec.Cell.QuotaKind != proto.QuotaAllocator
	if rec.Prediction != nil {
		e.FailBands = rec.Prediction.FailBands
	}
	var uncapped *proto.Bytes
	if recording := rec.Recording(); recording != nil {
		on.total = totalOf(recording)
		on.outside, _ = recording.Meters.OutsideAllocator()
		uncapped = recording.Meters.PeakReserved
		if e.WholeProcess {
			uncapped = recording.Meters.ProcessPeak
		}
	}
	e.Outside = &on.outside
	run := aim{proto.TaskProbe, sizing.Size(e, cards.Card{}).Quota}
	isUnhindered := uncapped != nil && run.quota >= *uncapped
	l := readLedger(rec)
	if isUnhindered || run.quota > limitsOf(rec, on.total).max || l.verdict(run) != unknown {
		return step{}, false
	}
	return l.wanting(run), true
}

// LacksTestOfCap reports whether a cell was bisected without that run, as releases up to 0.14.0 did it.
func LacksTestOfCap(rec *registry.Record) bool {
	if rec.Settled == nil || rec.Recording() == nil {
		return false
	}
	_, isWanted := testCap(rec, *rec.Settled, card{})
	return isWanted
}
