package revision

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// In a sweep of more sizes under several drivers, one driver finishes first. The formula for all drivers would then
// gain estimates for the others, and be unchecked until they have finished too. So it waits for them.

// withoutEarlySizes returns a family's formulas without the pieces that the last revision for all drivers lacks, as
// long as one of the drivers is still being swept at new sizes. Otherwise it returns nil.
func (b Book) withoutEarlySizes(q Query, family []formulaset.Set, merged formulaset.Set) []formulaset.Set {
	last := b.find(registry.AllDriversKey(merged[0]), Query{OnlyTorch: q.OnlyTorch})
	if last == nil || last.Retracted > 0 {
		return nil
	}
	served := formulaset.Set(last.Models).Sizes()
	isNew := func(c proto.Coefficients) bool { return c.IsLimit() && len(served.Within(c.Domain)) == 0 }
	isOld := func(c proto.Coefficients) bool { return !isNew(c) }
	if !slices.ContainsFunc(merged, isNew) || !slices.ContainsFunc(merged, isOld) || !b.isGrowing(q) {
		return nil
	}
	trimmed := lists.Map(family, func(set formulaset.Set) formulaset.Set { return lists.Keep(set, isOld) })
	return lists.Keep(trimmed, func(set formulaset.Set) bool { return len(set) > 0 })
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
	for _, r := range b.View.Records.All() {
		wasFitted := r.Settled != nil && r.Settled.Index <= fit.LastFitted()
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
