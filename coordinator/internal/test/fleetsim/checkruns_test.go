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
		if !rec.IsCheck() && (rec.Search.Checks == 0 || !wantsChecks(v, rec)) {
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
			limit := budgets[by.group].ever
			isSpent := spent[by] == limit || spent[by] == budgets[by.group].now
			if !rec.Tested() || isSpent { // the long end may lack a run then
				widened[by.group] = true
			}
			if spent[by] > limit {
				s.check.fail("waste", fmt.Sprintf("sweep %s has more than %d check runs for the group of %s", by.sweep, limit, rec.Cell))
			}
		}
		if rec.Tested() { // also if a matrix has asked for its size since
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
			mayBeUntested := isWidened || liesBelowAllRuns(v, f) || mayHideJump(v, f)
			isRightlyUntested := isUntested && mayBeUntested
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

// wantsChecks reports whether a cell has a sweep that wants check runs and was not cancelled. The cell's own search
// keeps what a cancelled one asked for.
func wantsChecks(v registry.View, rec *registry.Record) bool {
	return !v.IsAbandoned(rec) && slices.ContainsFunc(rec.Sweeps, func(id proto.MatrixID) bool {
		return v.Sweeps[id].Search.Checks > 0 && !v.Sweeps[id].Cancelled
	})
}

// budget is the most check runs that any sweep of a group has allowed, and the most without its cancelled sweeps.
type budget struct{ ever, now int }

func findBudgets(v registry.View) map[registry.GroupKey]budget {
	budgets := map[registry.GroupKey]budget{}
	for _, rec := range v.Records.All() {
		group := registry.AwaitedGroupOf(rec)
		b := budgets[group]
		for _, id := range rec.Sweeps {
			sweep := v.Sweeps[id]
			b.ever = max(b.ever, sweep.Search.Checks)
			if !sweep.Cancelled {
				b.now = max(b.now, sweep.Search.Checks)
			}
		}
		budgets[group] = b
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

// mayHideJump reports whether nothing vouches for a piece of a job that is known to jump. That is so beyond the
// recordings of its memory model. It can be so anywhere if the piece's check runs have left no recordings, which it
// takes to locate a jump and to show that there is no further one.
func mayHideJump(v registry.View, piece proto.Coefficients) bool {
	for _, p := range v.Programs {
		if !p.Usable() || p.Jumps.IsZero() {
			continue
		}
		span := p.Jumps.Span()
		d := piece.Domain
		isWithinModel := span.Contains(d.SeqLen[0], d.Batch[0]) && span.Contains(d.SeqLen[1], d.Batch[1])
		if !isWithinModel || hasUnrecordedCheck(v, piece) {
			return true
		}
	}
	return false
}

// hasUnrecordedCheck reports whether a check run of a piece's group has given the memory model nothing. That is so
// under cudaMallocAsync, and for the runs of a bisection.
func hasUnrecordedCheck(v registry.View, piece proto.Coefficients) bool {
	isAsync := piece.Group.Env["PYTORCH_CUDA_ALLOC_CONF"] == "backend:cudaMallocAsync"
	for _, rec := range v.Records.All() {
		isOfGroup := rec.Cell.Driver == piece.Group.Driver && maps.Equal(rec.Cell.Env, piece.Group.Env)
		isUnrecorded := isAsync || rec.Recording() == nil
		if isOfGroup && rec.IsCheck() && isUnrecorded {
			return true
		}
	}
	return false
}
