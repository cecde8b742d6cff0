package revision

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// In a sweep of more sizes under several drivers, one driver finishes first. The formula for all drivers would then
// gain estimates for the others, and be unchecked until they have finished too. So it waits for them.

// withoutEarlySizes returns a formula without the estimated pieces that the last revision for all drivers lacks, as
// long as one of the drivers is still being swept at new sizes.
func (b Book) withoutEarlySizes(q Query, a Answer) Answer {
	last := b.find(registry.AllDriversKey(a.Set[0]), Query{OnlyTorch: q.OnlyTorch})
	if last == nil || last.Retracted > 0 {
		return a
	}
	served := formulaset.Set(last.Models).Sizes()
	isEstimate := func(c proto.Coefficients) bool { return formulaset.Warnings(c).Has(warning.StandIn) }
	kept := lists.Keep(a.Set, func(c proto.Coefficients) bool {
		return !isEstimate(c) || len(served.Within(c.Domain)) > 0
	})
	if len(kept) == 0 || len(kept) == len(a.Set) || !b.isGrowing(q) {
		return a
	}
	a.Set = kept
	if !slices.ContainsFunc(kept, isEstimate) {
		a.Missing = nil
	}
	return a
}

// isGrowing reports whether a finished formula of one of the query's drivers has yet to take in cells beyond its sizes.
func (b Book) isGrowing(q Query) bool {
	newest := map[registry.GroupKey]*registry.CoefficientSet{} // a cell that has not run has no version of torch
	for _, key := range q.Groups {
		fit := b.View.Coefficients[key]
		if !fit.IsFinished() || !slices.Contains(q.Drivers, fit.Models[0].Group.Driver) {
			continue
		}
		anyTorch := registry.AnyTorchKey(fit.Models[0])
		if other := newest[anyTorch]; other == nil || other.LastFitted() < fit.LastFitted() {
			newest[anyTorch] = fit
		}
	}
	for key, fit := range newest {
		if b.awaitsCells(key, fit) {
			return true
		}
	}
	return false
}

func (b Book) awaitsCells(anyTorch registry.GroupKey, fit *registry.CoefficientSet) bool {
	sizes := formulaset.Set(fit.Models).Sizes()
	group := fit.Models[0].Group
	isUpToDate := !formulaset.Set(fit.Models).ReadSurvey().IsNewerThanFit
	for _, r := range b.View.Records.All() {
		wasFitted := isUpToDate && r.Settled != nil && r.Settled.Index <= fit.LastFitted()
		if wasFitted || r.Cell.Driver != group.Driver || sizes.Contains(r.Cell.SeqLen, r.Cell.Batch) {
			continue
		}
		isWanted := len(r.Sweeps) > 0 && !b.View.IsAbandoned(r)
		if isWanted && registry.AwaitedGroupOf(r) == anyTorch {
			return true
		}
	}
	return false
}
