package lift

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findTakenBack warns if a run that went into the fit has been taken back since. A piece may then lie as low as that
// run, although the runs that are left vouch for its sizes. The next fit ends the doubt.
func (g *Group) findTakenBack() warning.Warning {
	view := g.fleet.View
	if view.Removed <= g.Stored.LastFitted() || g.hasLostItsCells() {
		return warning.Warning{}
	}
	isGone := func(task proto.TaskID) bool { return !holdsRun(view.Records.Get(registry.KeyOfTask(task)), task) }
	if slices.ContainsFunc(g.Stored.Evidence, isGone) {
		return wording.TakenBack()
	}
	return warning.Warning{}
}

// holdsRun reports whether a record has a run in its newest or an earlier measurement. The record may be nil.
func holdsRun(r *registry.Record, task proto.TaskID) bool {
	if r == nil {
		return false
	}
	hasRun := func(measurement *registry.Record) bool {
		return slices.ContainsFunc(measurement.Runs, func(run registry.Run) bool { return run.Task == task })
	}
	return hasRun(r) || slices.ContainsFunc(r.Earlier, hasRun)
}
