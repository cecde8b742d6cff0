package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// differsOnlyByCancelled reports whether the group's finished formulas would be up to date without what cancelled
// sweeps have left, and are high enough for that too. They then keep their revision.
func (g *group) differsOnlyByCancelled(v registry.View) bool {
	if !g.committed.IsFinished() {
		return false
	}
	abandoned := 0
	for _, rec := range slices.Concat(g.fit.Records, g.fit.Checks, g.fit.Failed) {
		if !v.IsAbandoned(rec) {
			continue
		}
		if slices.ContainsFunc(g.committed.Models, rec.Exceeds) {
			return false
		}
		abandoned++
	}
	if abandoned == 0 {
		return false
	}
	wanted := group{cohort: g.cohort, fit: Fit{Key: g.fit.Key, Group: g.fit.Group}}
	wanted.fit.Records = slices.DeleteFunc(slices.Clone(g.fit.Records), v.IsAbandoned)
	wanted.fit.Checks = slices.DeleteFunc(slices.Clone(g.fit.Checks), v.IsAbandoned)
	wanted.fit.Failed = slices.DeleteFunc(slices.Clone(g.fit.Failed), v.IsAbandoned)
	if len(wanted.fit.Records) == 0 {
		return false
	}
	wanted.compareWith(v)
	return !wanted.outdated && wanted.fit.Inputs != ""
}
