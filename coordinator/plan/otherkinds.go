package plan

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The check runs under all kinds of quota decide which margin an estimate gets. So a formula must be fitted again after
// those of another kind, or quotas could come to lie above it.

// listOtherKinds returns the cohorts whose check runs judge the same estimate as c's own.
func (c *cohort) listOtherKinds() []*cohort {
	own := &c.example.Cell
	if !mayEstimate(own.Workload) {
		return nil
	}
	return lists.Keep(c.outdated.cohorts, func(other *cohort) bool {
		return other != c && maps.Equal(other.example.Cell.Env, own.Env)
	})
}

// listOthersChecks returns the check runs of those cohorts' finished rounds, in order.
func (c *cohort) listOthersChecks() (checks []proto.CellID) {
	for _, other := range c.listOtherKinds() {
		for key, rec := range other.settled {
			if rec.IsCheck() && !other.isInRound(rec.Check) {
				checks = append(checks, key.Cell)
			}
		}
	}
	slices.Sort(checks)
	return checks
}

// isInRound reports whether the round of a check run has others that have not finished.
func (c *cohort) isInRound(check *proto.Check) bool {
	for _, open := range c.checking {
		if open.Check.Sweep == check.Sweep && open.Check.Round == check.Round {
			return true
		}
	}
	return false
}

// seeCheck has the other kinds of quota looked at again if a check run has changed. before is nil for a new record.
func (f *Groups) seeCheck(c *cohort, before, rec *registry.Record) {
	wasCheck := before != nil && before.IsCheck()
	if !wasCheck && !rec.IsCheck() {
		return
	}
	for _, other := range c.listOtherKinds() {
		f.changed.add(other)
	}
}
