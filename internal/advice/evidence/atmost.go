package evidence

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findCell is finest among the cells with an exact boundary, or among the others if the query wants bounds.
func (in *query) findCell(kind proto.QuotaKind, keep func(*registry.Record) bool) *registry.Record {
	return in.finest(kind, func(r *registry.Record) bool { return r.IsBound() == in.wantsBounds && keep(r) })
}

// limitToUpperBound returns a finding, or in its place the upper bound of a search that did not reach the size's
// boundary. The bound is taken if a run contradicts the finding, or if it gives a lower cap than an uncertain one.
func limitToUpperBound(in *query, f finding) finding {
	if f.Basis == answer.BasisBoundary || !slices.ContainsFunc(in.here, (*registry.Record).IsBound) {
		return f
	}
	bound := findUpperBound(in)
	if !bound.found() {
		return f
	}
	if !f.found() || raiseAboveFailures(in, f).Boundary > f.Boundary {
		return bound
	}
	// A replay also knows the fail bands above the quotas that were tried, but not how a job adapts.
	isExactReplay := f.Basis != answer.BasisTranslated && f.allowances.Kind <= sizing.Predicted
	if isExactReplay && bound.CellState != proto.CellAdaptive {
		return f
	}
	if addMargins(in, bound).Quota < addMargins(in, f).Quota {
		return bound
	}
	return f
}

func findUpperBound(in *query) finding {
	bounds := *in
	bounds.wantsBounds = true
	f := findFirst(&bounds, findTested, findPrediction, translateOtherKind)
	f.AtMost = true
	f.UpperBound = true
	f.Step = proto.DefaultStep // the margins need no coarse rounding
	return f.withNote("the search stopped at quota.min or took coarse steps; sweep without them for a lower cap")
}

// allocatorNeedAtMost is allocatorNeed with an upper bound taken for the boundary.
func (s scope) allocatorNeedAtMost(r *registry.Record) proto.Bytes {
	return max(s.allocatorNeed(r), s.inAllocator(r, boundaryOf(r)))
}

// needAtMost is needOf with an upper bound taken for the boundary.
func (in *query) needAtMost(r *registry.Record) proto.Bytes {
	return in.underQuotaKind(in.scope.allocatorNeedAtMost(r))
}

// exactNeed is needOf, or 0 for a cell whose boundary is only an upper bound.
func (in *query) exactNeed(r *registry.Record) proto.Bytes {
	if r.IsBound() {
		return 0
	}
	return in.needOf(r)
}
