package quota

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// outside is what processes held on the card beside the allocator's memory at
// their peak: context, modules, libraries.
type outside struct {
	most, least proto.Bytes
	// context is the largest that was held before the first tensor.
	context    proto.Bytes
	recordings int
	newest     *registry.Run
}

// outside collects it from the recordings of exactly this length and batch, or,
// without any, of all the scope's: it depends on the kernels that were loaded,
// hardly on sizes.
func (s scope) outside(here []*registry.Record) outside {
	var o outside
	for _, r := range here {
		o = o.and(outsideOf(r.Recording()))
	}
	if o.recordings > 0 {
		return o
	}
	return s.cells.summary().outside
}

// outsideOf is that of one recording, which may be nil. Meters of two kinds that
// contradict each other say nothing.
func outsideOf(run *registry.Run) outside {
	if run == nil || run.Meters.ProcessPeak == nil || run.Meters.PeakReserved == nil || *run.Meters.ProcessPeak < *run.Meters.PeakReserved {
		return outside{}
	}
	bytes := *run.Meters.ProcessPeak - *run.Meters.PeakReserved
	o := outside{most: bytes, least: bytes, recordings: 1, newest: run}
	if c := run.Meters.Context; c != nil {
		o.context = max(0, *c)
	}
	return o
}

func (o outside) and(p outside) outside {
	if o.recordings == 0 || p.recordings == 0 {
		return cmp.Or(o, p)
	}
	return outside{most: max(o.most, p.most), least: min(o.least, p.least), context: max(o.context, p.context),
		recordings: o.recordings + p.recordings, newest: newer(o.newest, p.newest)}
}

// translation says what was added, or taken off.
func (o outside) translation(from, to proto.QuotaKind) *Translation {
	t := &Translation{From: from, To: to, Outside: o.most, Context: o.context, Recordings: o.recordings}
	if to == proto.QuotaAllocator {
		t.Outside = o.least
	}
	if o.context > 0 {
		t.Modules = max(0, t.Outside-o.context)
	}
	return t
}

// citeOverhead returns the memory outside the allocator as evidence.
func citeOverhead(in *query) Evidence {
	o := in.outside
	return Evidence{What: "overhead", Bytes: o.most, Index: o.newest.Index, AgeSeconds: in.age(o.newest.AppliedTime),
		Detail: "process peak minus reserved peak; the largest among the recordings"}
}

// translateOtherKind converts the same cell's boundary under another kind of quota.
func translateOtherKind(in *query) finding {
	usable := func(r *registry.Record) bool { return boundaryOf(r) > 0 }
	var best *registry.Record
	for _, kind := range proto.QuotaKinds() {
		if r := in.finest(kind, usable); kind != in.q.Kind && r != nil && (best == nil || probed(r) && !probed(best)) {
			best = r
		}
	}
	if best == nil || in.outside.recordings == 0 {
		return finding{}
	}
	f := citeRecord(in, best, BasisTranslated, best.Settled.Boundary)
	f.Translation, f.Evidence = in.outside.translation(best.Cell.QuotaKind, in.q.Kind), append(f.Evidence, citeOverhead(in))
	by := in.outside.most
	switch {
	case best.Cell.QuotaKind != proto.QuotaAllocator && in.q.limitsProcess():
		by, f.Translation.Outside = 0, 0 // both count the whole process
	case !in.q.limitsProcess():
		by = -in.outside.least
		f.allowances = f.allowances.Allow(sizing.OutsidePyTorch, "")
	}
	f.Survive += by
	if f.NoRetry != nil {
		*f.NoRetry += by
	}
	for i, band := range f.FailBands {
		f.FailBands[i] = proto.Band{From: band.From + by, To: band.To + by}
	}
	if in.expandable() {
		f.allowances = f.allowances.Allow(sizing.ExpandablePages, "")
	}
	return f.withNote("converted from the %s quota of the same cell, using the measured memory outside the allocator; not verified under a %s quota", best.Cell.QuotaKind, in.q.Kind)
}

// MostDriverReserve bounds what a driver keeps of a card for itself: nvidia-smi's total
// holds it, torch's does not. On an H200 it is 615 MiB.
const MostDriverReserve = proto.GiB

// cardTotal returns the card's memory as torch counts it, since a cap is a fraction of
// that. Older agents reported only NVML's larger total. For their runs it is what the idle
// card had free or, if a desktop was using the card, the least that such a card has.
func (s scope) cardTotal() proto.Bytes {
	sum := s.cells.summary()
	if sum.card == nil || s.otherCard {
		return 0
	}
	total := sum.card.Card.Total
	switch card, known := cards.Lookup(s.subject.GPU); {
	case sum.torchTotal > 0:
		return sum.torchTotal
	case sum.usable == 0 || sum.usable > total:
		return total
	case sum.usable >= total-MostDriverReserve:
		return sum.usable
	case known:
		return min(total, card.Usable)
	}
	return total - MostDriverReserve
}
