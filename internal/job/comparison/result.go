package comparison

import (
	"cmp"
	"math"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// place is what two cells must share to be compared.
type place struct {
	driver, torch string
	length, batch int
}

func placeOf(c proto.Cell) place { return place{c.Driver, c.Torch, c.SeqLen, c.Batch} }

// result is what a cell shows. What is not known is 0.
type result struct {
	boundary, step proto.Bytes
	// peak is the reserved memory without a cap, and outside what a cap on the allocator does not count.
	peak, outside proto.Bytes
	// capped and uncapped are the times of a run at the boundary and of the recording.
	capped, uncapped time.Duration
	// tooLarge says that the cell failed because it needs more than the card or quota.max.
	failed, tooLarge bool
}

func readResult(rec *registry.Record, card proto.Bytes) result {
	r := result{step: cmp.Or(rec.Cell.Step, proto.DefaultStep), failed: rec.State() == proto.CellFailed}
	limit := min(cmp.Or(card, math.MaxInt64), cmp.Or(rec.Search.Max, math.MaxInt64))
	if rec.FilledCard() != nil || rec.LeastNeed() > limit {
		return result{failed: true, tooLarge: true}
	}
	if rec.Prediction != nil {
		r.peak = rec.Prediction.PeakReserved
	}
	recording := rec.Recording()
	if recording != nil && recording.Meters.PeakReserved != nil {
		r.peak = *recording.Meters.PeakReserved
		r.uncapped = timeOf(rec, recording)
		if rec.Cell.QuotaKind == proto.QuotaAllocator {
			r.outside, _ = recording.Meters.OutsideAllocator()
		}
	}
	r.peak = min(r.peak, cmp.Or(card, r.peak))
	if rec.Settled == nil {
		return r
	}
	stoppedAtMin := rec.IsBound() && rec.Settled.Boundary.Boundary <= rec.Search.Min.RoundUp(r.step)
	if stoppedAtMin {
		return r
	}
	r.boundary = rec.Settled.Boundary.Boundary
	for i := range rec.Runs {
		run := &rec.Runs[i]
		if run.Quota == r.boundary && run.Outcome.Verdict() == proto.VerdictPass {
			r.capped = timeOf(rec, run)
		}
	}
	return r
}

// timeOf returns the time of the forward pass, or of the whole run if the job marks none. That of a simulated or
// virtual GPU says nothing about a real one.
func timeOf(rec *registry.Record, run *registry.Run) time.Duration {
	if rec.Key.Origin != proto.OriginMeasured {
		return 0
	}
	seconds := cmp.Or(run.Meters.ForwardSeconds, run.Seconds/float64(1+run.Repeats))
	return time.Duration(seconds * float64(time.Second))
}

// A cache fills the card if it takes fullShare of it, and at least cacheFactor times what the job needs.
const fullShare, cacheFactor = 0.9, 1.25

func (r result) fillsCard(card proto.Bytes) bool {
	if card == 0 || r.boundary == 0 {
		return false
	}
	return float64(r.peak) >= max(fullShare*float64(card), cacheFactor*float64(r.boundary))
}

// findCardMemory returns the most memory that a run saw on the cells' GPU model, or else that of the known card.
func findCardMemory(records []*registry.Record) (most proto.Bytes) {
	for _, rec := range records {
		for i := range rec.Runs {
			total := rec.Runs[i].Card.Total
			if rec.Runs[i].Meters.DeviceTotal != nil {
				total = *rec.Runs[i].Meters.DeviceTotal
			}
			most = max(most, total)
		}
	}
	card, _ := cards.Lookup(records[0].Cell.GPU)
	return cmp.Or(most, card.Usable)
}

// percentChange is rounded to a tenth.
func percentChange(before, after float64) float64 {
	return math.Round(1000*(after-before)/before)/10 + 0 // the sum turns -0 into 0
}
