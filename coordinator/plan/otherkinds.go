package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The check runs under all kinds of quota decide which margin an estimate gets. So a formula must be fitted again after
// those of another kind, or quotas could come to lie above it. The same goes for a high run under another kind.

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

// listOthersExcesses describes the high runs of those cohorts' results, in order.
func (c *cohort) listOthersExcesses() (excesses []string) {
	for _, other := range c.listOtherKinds() {
		for key, rec := range other.settled {
			if hasHighRun(rec) {
				excesses = append(excesses, fmt.Sprint(key.Cell, " ", int64(rec.Excess())))
			}
		}
	}
	slices.Sort(excesses)
	return excesses
}

func hasHighRun(rec *registry.Record) bool {
	return rec.Settled != nil && rec.Excess() > registry.Tolerance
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

// tellOtherKinds has the other kinds of quota looked at again if a check run has changed, or a result with a high run.
// before is nil for a new record.
func (f *Groups) tellOtherKinds(c *cohort, before, rec *registry.Record) {
	matters := func(r *registry.Record) bool { return r != nil && (r.IsCheck() || hasHighRun(r)) }
	if !matters(before) && !matters(rec) {
		return
	}
	for _, other := range c.listOtherKinds() {
		f.changed.add(other)
	}
}
