package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// A dense sweep may have a cell at every size that another sweep's check runs could have. So that the other need not
// wait for it, a check run may join a cell that has not run yet. The cell is then recorded first, and is afterwards
// like a check run whose size a matrix has asked for. Commands in the log depend on the rules in this file.

// CanBecomeCheck reports whether a cell has not run yet, and will show its whole need when it does.
func (r *Record) CanBecomeCheck() bool {
	isUntouched := r.Settled == nil && len(r.Runs) == 0 && len(r.Earlier) == 0
	isOrdinary := r.Check == nil && r.Recheck == nil && len(r.Sweeps) > 0
	showsNeed := r.Search.Strategy == proto.StrategyPredict && r.Search.Max == 0
	return isUntouched && isOrdinary && showsNeed
}

// joinCheckLocked makes a known cell a check run too, and reports whether it did.
func (m *Machine) joinCheckLocked(record *Record, add AddCheck) bool {
	if !add.JoinsCell || !record.CanBecomeCheck() {
		return false
	}

	m.updateSweepLocked(add.Check.Sweep, func(s *Sweep) { s.Checks = append(slices.Clip(s.Checks), record.Key.Cell) })
	m.updateLocked(record, func(r *Record) {
		r.Check = &add.Check
		r.TestsSince = add.TestsSince
	})
	return true
}

func joinsCell(add AddCheck) bool { return add.JoinsCell }

func hasJoinedChecks(c Command) bool {
	return c.SetCoefficients != nil && slices.ContainsFunc(c.SetCoefficients.Checks, joinsCell)
}

// dropJoins leaves check runs that are skipped, since their cells are known.
func dropJoins(c *Command) {
	set := edit(&c.SetCoefficients)
	set.Checks = slices.Clone(set.Checks)
	for i := range set.Checks {
		set.Checks[i].JoinsCell = false
	}
}
