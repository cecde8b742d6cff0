package apiserver

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// amountKey names the cap, the reserve or a formula of one cell.
type amountKey struct{ cell, what string }

// amountChange is what a rollout's report says of one amount.
type amountChange struct {
	before, after proto.Bytes
	raise         bool
}

// listAmounts returns what a report says of each amount. A formula's are the cell's boundaries. A cell that no longer
// runs counts as a raise that no later amount makes up for.
func listAmounts(r diff.Report) map[amountKey]amountChange {
	amounts := map[amountKey]amountChange{}
	for _, l := range r.Limits {
		raisesCap := l.ChangeCap && l.After.Cap > l.Before.Cap
		raisesReserve := l.ChangeReserve && l.After.Reserve > l.Before.Reserve
		isTooLow := func(f diff.FormulaCheck) bool { return slices.Contains(f.TooLow, l.Cell) }
		raisesFormula := slices.ContainsFunc(r.Formulas, isTooLow)
		amounts[amountKey{l.Cell, "cap"}] = amountChange{l.Before.Cap, l.After.Cap, raisesCap}
		amounts[amountKey{l.Cell, "reserve"}] = amountChange{l.Before.Reserve, l.After.Reserve, raisesReserve}
		amounts[amountKey{l.Cell, "formula"}] = amountChange{l.Before.Boundary, l.After.Boundary, raisesFormula}
	}
	for _, l := range r.Lost {
		amounts[amountKey{l.Cell, "lost"}] = amountChange{raise: true}
	}
	return amounts
}

// listLaterRollouts returns the rollouts of the versions that followed that of a changed job's rollout, in their order.
// It returns none while a GPU still has that version.
func listLaterRollouts(v registry.View, all []rollout.Comparison, c rollout.Comparison) (later []rollout.Comparison) {
	if !c.Left || c.RolledBack {
		return nil
	}
	last := c
	for _, next := range all {
		sweep := v.Sweeps[next.After]
		isOfJob := sweep.Rollout != nil && sweep.Rollout.Job != nil
		isOnStack := next.To.GPU == c.To.GPU && next.To.Driver == c.To.Driver
		isUndone := next.IsReturn || next.RolledBack
		if !isOfJob || !isOnStack || isUndone {
			continue
		}
		isNewer := sweep.Index > v.Sweeps[last.After].Index
		isOfMatrix := sweep.Name == v.Sweeps[c.After].Name
		if isNewer && isOfMatrix && hasVersion(v, v.Sweeps[last.After], sweep.Rollout.Job.From) {
			later = append(later, next)
			last = next
		}
	}
	return later
}

func hasVersion(v registry.View, s *registry.Sweep, w proto.Workload) bool {
	return slices.ContainsFunc(s.Cells, func(id proto.CellID) bool { return v.RecordOf(s, id).Cell.Workload.Equal(w) })
}

// tellAllRaises reports whether later rollouts leave none of an earlier one's raises untold: each amount is raised by
// one of them too, or is back at what it was.
func tellAllRaises(earlier conclusion, later []conclusion) bool {
	for key, change := range earlier.amounts {
		isRaisedAgain := slices.ContainsFunc(later, func(c conclusion) bool { return c.amounts[key].raise })
		last, isCompared := later[len(later)-1].amounts[key]
		isBack := isCompared && last.after <= change.before
		if change.raise && !isRaisedAgain && !isBack {
			return false
		}
	}
	return true
}
