package evidence

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// outside is the GPU memory that recorded processes held outside PyTorch's allocator: the CUDA context, kernels and
// libraries.
type outside struct {
	most, least proto.Bytes
	// context is the size of the CUDA context: the most GPU memory that a process held before its first tensor.
	context    proto.Bytes
	recordings int
	newest     *registry.Run
}

// findOutside returns the GPU memory that the given runs held outside PyTorch's allocator or, if none was recorded,
// that all runs of the workload held. It depends on which kernels were loaded, and hardly on the input size.
func (in *query) findOutside(records []*registry.Record) (o outside) {
	for _, r := range records {
		o = o.and(outsideOf(r.Recording()))
	}
	o = cmp.Or(o, in.scope.facts.outside)
	// The table gives each GPU's CUDA context relative to the H200's, so only an H200's measurement may be lowered by it.
	// addLargerContext does the opposite, for any job and card.
	if in.twin != nil && in.scope.subject.GPU == workloads.GPU {
		card, _ := cards.Lookup(in.findTarget().asked.Name)
		if by := workloads.Allowances()[card.Name].Context; by < 0 && o.most > -by {
			o.most += by
			o.least, o.context = min(o.least, o.most), min(o.context, o.most)
		}
	}
	return o
}

// addLargerContext adds to an answer what the CUDA context of the job's card takes beyond that of the measured one.
// The cap stays as it is.
func addLargerContext(in *query, r answer.Recommendation) answer.Recommendation {
	extra := sizing.ExtraContext(cards.Card{Name: in.scope.subject.GPU, Usable: in.scope.cardTotal()}, in.findTarget().asked).RoundUp(r.Step)
	if in.outside.recordings > 0 {
		r.Outside += extra
	}
	if r.Reserve > 0 {
		r.Reserve += extra
	}
	if in.q.LimitsProcess() {
		r.Amounts, r.Quota = shiftBoundary(r.Amounts, extra), r.Quota+extra
	}
	return r
}

// shiftBoundary moves a boundary, with its fail bands and its no-retry quota.
func shiftBoundary(a answer.Amounts, by proto.Bytes) answer.Amounts {
	if a.Boundary += by; a.NoRetry != nil {
		a.NoRetry = new(*a.NoRetry + by)
	}
	a.FailBands = slices.Clone(a.FailBands)
	for i, band := range a.FailBands {
		a.FailBands[i] = proto.Band{From: band.From + by, To: band.To + by}
	}
	return a
}

// outsideOf returns the GPU memory that one run held outside PyTorch's allocator. It is the zero value if the run is
// nil, or if its measurements are missing or contradict each other.
func outsideOf(run *registry.Run) outside {
	if run == nil {
		return outside{}
	}
	bytes, measured := run.Meters.OutsideAllocator()
	if !measured {
		return outside{}
	}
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

// translation reports, for the JSON output, how a limit was converted between the allocator and the whole process.
func (o outside) translation(from, to proto.QuotaKind) *answer.Translation {
	t := &answer.Translation{From: from, To: to, Outside: o.most, Context: o.context, Recordings: o.recordings}
	if to == proto.QuotaAllocator {
		t.Outside = o.least
	}
	if o.context > 0 {
		t.Modules = max(0, t.Outside-o.context)
	}
	return t
}

// citeOverhead returns an evidence entry for the GPU memory that was measured outside PyTorch's allocator.
func citeOverhead(in *query) answer.Evidence {
	o := in.outside
	return answer.Evidence{What: "overhead", Bytes: o.most, Index: o.newest.Index, AgeSeconds: in.age(o.newest.AppliedTime),
		Detail: "process peak minus reserved peak; the largest among the recordings"}
}

// translateOtherKind derives the job's memory need from a result for a different kind of limit, for example a limit on
// the whole process from a limit on PyTorch's allocator.
func translateOtherKind(in *query) finding {
	usable := func(r *registry.Record) bool { return boundaryOf(r) > 0 }
	var best *registry.Record
	for _, kind := range proto.QuotaKinds() {
		r := in.findCell(kind, usable)
		if kind == in.q.Kind || r == nil {
			continue
		}
		if best == nil || (isTested(r) && !isTested(best)) {
			best = r
		}
	}
	if best == nil || in.outside.recordings == 0 {
		return finding{}
	}
	f := citeRecord(in, best, answer.BasisTranslated, best.Settled.Boundary)
	f.Translation, f.Evidence = in.outside.translation(best.Cell.QuotaKind, in.q.Kind), append(f.Evidence, citeOverhead(in))
	by := in.outside.most
	switch {
	case best.Cell.QuotaKind != proto.QuotaAllocator && in.q.LimitsProcess():
		by, f.Translation.Outside = 0, 0 // limits on the process and on the GPU count the same memory, so add nothing
	case !in.q.LimitsProcess():
		by = -in.outside.least
		f.allowances = f.allowances.Allow(sizing.OutsidePyTorch, "")
	}
	if f.Amounts = shiftBoundary(f.Amounts, by); !isTested(best) {
		f.allowances.Kind = kindOfReplay(best.PredictedFrom() == proto.FromProgram, best.Settled.Boundary.LayoutSensitive)
	}
	if in.scope.settings.Expandable {
		f.allowances = f.allowances.Allow(sizing.Pages, "expandable segments may reserve beyond an allocator quota")
	}
	return f.withNote("converted from the %s quota of the same cell, using the measured memory outside the allocator; not verified under a %s quota", best.Cell.QuotaKind, in.q.Kind)
}
