package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// HasLostRunOf reports whether a run that went into a fit has been retracted or removed since.
func (r Reader) HasLostRunOf(fit *registry.CoefficientSet) bool {
	isGone := func(task proto.TaskID) bool { return !holdsRun(r.View.Records.Get(registry.KeyOfTask(task)), task) }
	return r.View.Removed > fit.LastFitted() && slices.ContainsFunc(fit.Evidence, isGone)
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
