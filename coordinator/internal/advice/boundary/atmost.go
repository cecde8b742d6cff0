package boundary

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// limitToUpperBound returns a finding, or in its place the upper bound of a search that did not reach the size's
// boundary. The bound is taken if a run contradicts the finding, or if it gives a lower cap than an uncertain one.
func limitToUpperBound(q *Query, f Finding) Finding {
	if f.Basis == answer.BasisBoundary || !slices.ContainsFunc(q.OwnHere, (*facts.Fact).IsBound) {
		return f
	}
	bound := q.findUpperBound()
	if !bound.IsFound() {
		return f
	}
	if !f.IsFound() || f.Basis == answer.BasisCoefficients || q.HighestFailure(f).Bytes >= f.Boundary {
		return bound
	}
	// A replay also knows the fail bands above the quotas that were tried, but not how a job adapts.
	isExactReplay := f.Basis != answer.BasisTranslated && f.Allowances.Kind <= sizing.Predicted
	if isExactReplay && bound.CellState != proto.CellAdaptive {
		return f
	}
	if q.quotaOf(bound) < q.quotaOf(f) {
		return bound
	}
	return f
}

// quotaOf returns a finding's boundary with its margins.
func (q *Query) quotaOf(f Finding) proto.Bytes { return sizing.Size(q.Describe(f), q.Card.Asked).Quota }

func (q *Query) findUpperBound() Finding {
	bounds := *q
	bounds.wantsBounds = true
	f := findFirst(&bounds, tested, prediction, otherKind)
	f.AtMost = true
	f.UpperBound = true
	f.Step = proto.DefaultStep // the margins need no coarse rounding
	return f.Warn(wording.AtMost())
}

// HighestFailure returns the highest quota under which a run of the size ran out of memory, converted to the kind of a
// finding where that can be done.
func (q *Query) HighestFailure(f Finding) facts.Peak {
	highest := q.convertFailure(f, q.NeedAt(q.Size).Failed, proto.QuotaAllocator)
	for _, cell := range q.RanAt(q.Size) {
		highest = highest.Higher(q.convertFailure(f, cell.HighestFailure(q.Torch), cell.Cell.QuotaKind))
	}
	return highest
}

// convertFailure returns nothing if a failure under one kind of quota says nothing about the job's kind.
func (q *Query) convertFailure(f Finding, failed facts.Peak, kind proto.QuotaKind) facts.Peak {
	canConvert := f.Basis != answer.BasisBoundary && q.Outside.IsKnown() && q.Models.Settings.TreatsCapAsCard()
	switch {
	case failed.Bytes == 0 || kind == q.Kind:
	case !canConvert:
		return facts.Peak{}
	case !q.LimitsProcess():
		failed.Bytes -= q.Outside.Most
	case kind != proto.QuotaAllocator:
	case f.IsFromCapFormula(): // that has the margin for memory outside PyTorch in its boundary
		failed.Bytes = (failed.Bytes + q.Outside.Most + sizing.OutsidePyTorch.Fixed()).RoundUp(f.Step)
	default:
		failed.Bytes += q.Outside.Least
	}
	return failed
}
