package fleetsim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// learnChecks gives each check run a truth. One size in five holds a block that no model foresees.
func (t *town) learnChecks(checks []registry.AddCheck) {
	for _, add := range checks {
		c, key := add.Cell, registry.Key{Origin: proto.OriginSimulated, Cell: add.Cell.ID()}
		if t.truths[key] != nil {
			continue
		}
		how, swept := t.points[point{c.SeqLen, c.Batch}]
		if !swept && (c.SeqLen+c.Batch)%5 == 0 {
			how = deviateChanged
		}
		t.truths[key] = newTruth(nil, t.workload, c, how)
		at := slices.IndexFunc(t.keys, func(k registry.Key) bool { return t.truths[k].cell.Driver == c.Driver })
		t.truths[key].beside = t.truths[t.keys[at]].beside
	}
}

// isTesting reports whether a group waits for check runs or for a fit.
func (s *sim) isTesting() bool {
	return slices.ContainsFunc(s.groups.Missing(s.view()), func(m proto.MissingFormula) bool { return m.Reason == proto.MissingFitting })
}

// checkFormulas holds the final formulas to what the fleet has seen, and the check runs to their limit.
func (s *sim) checkFormulas(v registry.View) {
	type payer struct {
		sweep proto.MatrixID
		group registry.GroupKey
	}
	spent, tested := map[payer]int{}, map[registry.GroupKey][]proto.Cell{}
	widened := map[registry.GroupKey]bool{} // by a sweep without check runs, so that some pieces count as untested
	// A formula may be older than the check runs of a cancelled sweep.
	hasCancelledRuns := map[registry.GroupKey]bool{}
	budgets := findBudgets(v)
	for _, rec := range v.Records.All() {
		if !rec.IsCheck() && (rec.Search.Checks == 0 || v.IsAbandoned(rec)) {
			widened[registry.GroupOf(rec)] = true
		}
		if rec.Tested() && v.IsAbandoned(rec) {
			hasCancelledRuns[registry.AwaitedGroupOf(rec)] = true
		}
		if rec.Check != nil {
			by := payer{rec.Check.Sweep, registry.AwaitedGroupOf(rec)}
			if spent[by]++; rec.IsCheck() && rec.Settled == nil {
				s.check.fail("lost", fmt.Sprintf("the check run %s never finished", rec.Cell))
			}
			limit := budgets[by.group]
			if !rec.Tested() || spent[by] == limit { // the long end may lack a run then
				widened[by.group] = true
			}
			if spent[by] > limit {
				s.check.fail("waste", fmt.Sprintf("sweep %s has more than %d check runs for the group of %s", by.sweep, limit, rec.Cell))
			}
		}
		if rec.IsCheck() && rec.Tested() {
			tested[registry.GroupOf(rec)] = append(tested[registry.GroupOf(rec)], rec.Cell)
		}
		set, target := v.Coefficients[registry.GroupOf(rec)], proto.TargetReserve
		if rec.Cell.QuotaKind == proto.QuotaAllocator {
			target = proto.TargetCap
		}
		if set == nil || !plan.HasBoundary(rec) && rec.FailedQuota() == 0 {
			continue
		}
		for _, f := range set.Models {
			if c := rec.Cell; f.Target == target && f.Domain.Contains(c.SeqLen, c.Batch) && f.Bytes(c.SeqLen, c.Batch) < rec.LeastNeed() {
				s.check.fail("truth", fmt.Sprintf("the %s of %s is %s, and the fleet has seen it need %s", target, c, f.Bytes(c.SeqLen, c.Batch), rec.LeastNeed()))
			}
		}
	}
	for key, set := range v.Coefficients {
		for _, f := range set.Items() {
			anyTorch := f // a check run that only filled the card, and a cell that was only predicted, are filed under no version
			anyTorch.Group.CUDA, anyTorch.Group.Torch = "", ""
			runs, isWidened := tested[key], widened[key]
			if other := registry.KeyOf(anyTorch); other != key {
				runs, isWidened = slices.Concat(runs, tested[other]), isWidened || widened[other]
			}
			own := len(slices.DeleteFunc(slices.Clone(runs), func(c proto.Cell) bool { return !f.Domain.Contains(c.SeqLen, c.Batch) }))
			c := f.Checked
			isUntested := c != nil && c.Runs == 0 && c.Verdict == proto.CheckUntested
			isRightlyUntested := isUntested && (isWidened || liesBelowAllRuns(v, f) || liesBeyondJumps(v, f))
			if !f.IsLimit() || isRightlyUntested {
				continue
			}
			if hasCancelledRuns[registry.KeyOf(anyTorch)] {
				continue
			}
			if c == nil || c.Runs != len(runs) || c.RunsInDomain != own {
				s.check.fail("counts", fmt.Sprintf("a formula of %s says %+v, and %d of %d check runs tested it", key.Group, c, own, len(runs)))
			}
		}
	}
}

// findBudgets returns the most check runs that any sweep of a group allows.
func findBudgets(v registry.View) map[registry.GroupKey]int {
	budgets := map[registry.GroupKey]int{}
	for _, rec := range v.Records.All() {
		group := registry.AwaitedGroupOf(rec)
		for _, id := range rec.Sweeps {
			budgets[group] = max(budgets[group], v.Sweeps[id].Search.Checks)
		}
	}
	return budgets
}

// liesBelowAllRuns reports whether no size of its group has run that is at most as long and as large as a piece's
// smallest. Nothing vouches for such a piece.
func liesBelowAllRuns(v registry.View, piece proto.Coefficients) bool {
	for _, rec := range v.Records.All() {
		c := rec.Cell
		isOfGroup := c.Driver == piece.Group.Driver && maps.Equal(c.Env, piece.Group.Env)
		isAsSmall := c.SeqLen <= piece.Domain.SeqLen[0] && c.Batch <= piece.Domain.Batch[0]
		if isOfGroup && isAsSmall && len(rec.Runs) > 0 {
			return false
		}
	}
	return true
}

// liesBeyondJumps reports whether a piece reaches beyond the recordings of a memory model with jumps. There may be more
// jumps out there, so nothing vouches for it. Runs under cudaMallocAsync can lie there, since they record nothing.
func liesBeyondJumps(v registry.View, piece proto.Coefficients) bool {
	for _, p := range v.Programs {
		if !p.Usable() || p.Jumps.IsZero() {
			continue
		}
		span, d := p.Jumps.Span(), piece.Domain
		isWithin := span.Contains(d.SeqLen[0], d.Batch[0]) && span.Contains(d.SeqLen[1], d.Batch[1])
		if !isWithin {
			return true
		}
	}
	return false
}
