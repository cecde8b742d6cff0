package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func failed(reason string) registry.Settlement {
	return registry.Settlement{
		State: proto.CellFailed, Reason: reason,
		Boundary: proto.Boundary{FailBands: []proto.Band{}},
	}
}

const (
	tooLarge  = "needs more memory than the card has"
	notTested = ": that is predicted, and was not tested"
)

// untested settles a cell that gets no probe. It fails where probes would show that it is too large.
func untested(rec *registry.Record, on card) registry.Settlement {
	need := rec.Prediction.Boundary.Boundary
	switch {
	case on.total > 0 && need+on.outside > on.total:
		return failed(tooLarge + notTested)
	case rec.Search.Max > 0 && need > rec.Search.Max:
		return failed(fmt.Sprintf("needs more than quota.max, %s", rec.Search.Max) + notTested)
	}
	return predicted(*rec.Prediction)
}

// predicted is final where the matrix wants no probe of this cell.
func predicted(p proto.Prediction) registry.Settlement {
	return registry.Settlement{State: proto.CellPredicted, Boundary: document(p)}
}

// describeSampling says so if replay left out some quotas. Lessons and runs that vary have reasons of their own.
func describeSampling(p proto.Prediction) string {
	hasOwnReason := p.Lesson != nil || p.Varies
	if p.BandsKnown || p.LowestPass == 0 || hasOwnReason {
		return ""
	}
	return "every quota close to the boundary was replayed, but only a sample of the larger ones"
}

// certified is the prediction's own word, as far as probes hold it. Of a cell
// that adapts they hold one edge: what it does above depends on where it is
// refused. The same goes for one whose runs differ, and where some probe, one
// that was made for another word, saw something else.
func certified(rec *registry.Record, l ledger, lim limits) registry.Settlement {
	p := *rec.Prediction
	s := registry.Settlement{State: proto.CellCertified, Boundary: document(p), Reason: taught(p)}
	s.Reason = cmp.Or(s.Reason, describeSampling(p))
	if caught(rec) {
		s.State = proto.CellAdaptive
		s.Reason = cmp.Or(s.Reason, "the job catches an out-of-memory error and then passes")
	}
	if s.State == proto.CellCertified && p.Lesson != nil && !varies(rec) {
		s.Reason = sentences(s.Reason,
			"the boundary was predicted again from that run and then tested")
	}
	if varies(rec) {
		s.Reason = sentences(s.Reason, l.rangeSeen(p.Boundary.Boundary))
	}
	if s.State == proto.CellAdaptive || varies(rec) || p.Lesson != nil && !l.holds(p.Boundary) {
		s.Boundary = proto.Boundary{Boundary: p.Boundary.Boundary, FailBands: []proto.Band{}}
	}
	if p.Boundary.Boundary <= lim.min {
		s.Reason = sentences(fmt.Sprintf("the boundary is the smallest quota that the matrix allows, %s; no smaller quota was tested", lim.min), s.Reason)
	}
	return s
}

// rangeSeen says what probes saw of a boundary that is one of a range.
func (l ledger) rangeSeen(b proto.Bytes) string {
	seen := fmt.Sprintf("%d test runs fit at the boundary", twice)
	for _, q := range slices.Backward(l.points().fails) {
		if q < b {
			return fmt.Sprintf("%s, and one ran out of memory at %s", seen, q)
		}
	}
	return seen
}

// bisected carries one edge and nothing of bands. why is how it came to a
// search without a prediction.
func bisected(f finding, lim limits, why string) registry.Settlement {
	reason := why
	if f.atMin {
		reason = sentences(fmt.Sprintf("passes at the smallest quota that the matrix allows, %s; the boundary may be lower", lim.min), why)
	}
	return registry.Settlement{
		State: proto.CellBisected, Reason: reason,
		Boundary: proto.Boundary{Boundary: f.boundary, FailBands: []proto.Band{}},
	}
}

// document is the prediction's boundary with a list that is never null.
func document(p proto.Prediction) proto.Boundary {
	b := p.Boundary
	if b.FailBands == nil {
		b.FailBands = []proto.Band{}
	}
	return b
}

// contradicted says what was predicted and what was seen.
func (c claim) contradicted(b proto.Bytes, seen string) string {
	said := "a pass"
	if c.says == fails {
		said = "out of memory"
	}
	// In GiB, two quotas that are a step apart would look the same.
	return fmt.Sprintf("the prediction was wrong: predicted boundary %s and %s at %s; the test run gave: %s",
		b.InMiB(), said, c.quota.InMiB(), seen)
}

func sentences(first, second string) string {
	if second == "" {
		return first
	}
	return first + "; " + second
}
