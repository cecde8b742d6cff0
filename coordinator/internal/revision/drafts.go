package revision

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A draft is safe but loose, so a pin that lies below it may well be enough. While the newest formula rests on one,
// a pin is held against what is known instead: the last full fits, and the cells that have been measured.

// knownNeeds stands in for a draft when a pin is judged.
type knownNeeds struct {
	// fitted is the newest formula as it would be without drafts. It may be empty.
	fitted   formulaset.Set
	measured []evidence.Need
}

// lack returns the most by which a cap or reserve lies below these needs.
func (k *knownNeeds) lack(c proto.Coefficients) proto.Bytes {
	most := formulaset.Lack(c, k.fitted)
	for _, need := range k.measured {
		if need.Target == c.Target && c.Domain.Contains(need.SeqLen, need.Batch) {
			most = max(most, need.Bytes-c.Bytes(need.SeqLen, need.Batch))
		}
	}
	return most
}

// findKnownNeeds returns nil unless a query's newest formula rests on a draft.
func (b Book) findKnownNeeds(q Query, newest Answer) *knownNeeds {
	parts := newest.Family
	if len(parts) == 0 && len(newest.Set) > 0 {
		parts = []formulaset.Set{newest.Set}
	}
	var drafts []*registry.CoefficientSet
	for _, part := range parts {
		fit := b.View.Coefficients[registry.KeyOf(part[0])]
		isAskedFor := q.Drivers == nil || slices.Contains(q.Drivers, part[0].Group.Driver)
		if isAskedFor && fit.IsDraft() {
			drafts = append(drafts, fit)
		}
	}
	if len(drafts) == 0 {
		return nil
	}
	q.withoutDrafts = true
	known := &knownNeeds{fitted: b.newest(q).Set}
	for _, draft := range drafts {
		known.measured = append(known.measured, b.MeasuredNeeds(draft)...)
	}
	return known
}

// fitFor returns the fit that a query takes from its first group, or nil.
func (b Book) fitFor(q Query) *registry.CoefficientSet {
	key := q.Groups[0]
	if fit := b.View.Coefficients[key]; !q.withoutDrafts || !fit.IsDraft() {
		return fit
	}
	for _, fit := range slices.Backward(b.View.History[key]) {
		if fit.Retracted == 0 && !fit.IsDraft() {
			return fit
		}
	}
	return nil
}

// IsBelowDraft reports whether a pinned cap or reserve lies below a draft, although nothing shows it to be too low.
func (a Answer) IsBelowDraft(c proto.Coefficients) bool {
	if a.known == nil || !c.IsLimit() {
		return false
	}
	return a.Lack(c) == 0 && formulaset.Lack(c, a.Newest) >= proto.MiB
}
