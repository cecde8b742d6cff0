package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// HasRemovedSince reports whether a sweep, a result or a formula was taken out after a raft index.
func (r Reader) HasRemovedSince(index uint64) bool { return r.View.Removed > index }

// HasLostRunOf reports whether a run that went into a fit has been retracted or removed since. That may be one of its
// own, or one behind a memory model that it shares with other settings.
func (r Reader) HasLostRunOf(fit *Fit) bool {
	isGone := func(task proto.TaskID) bool { return !holdsRun(r.View.Records.Get(registry.KeyOfTask(task)), task) }
	hasLostOwn := r.HasRemovedSince(fit.LastFitted) && slices.ContainsFunc(fit.stored.Evidence, isGone)
	return hasLostOwn || (r.HasRemovedSince(0) && r.hasLostModelOf(fit))
}

// hasLostModelOf reports whether one of a fit's memory models is neither the newest of its family, nor one that the
// newest has replaced. That lasts until the terms are fitted again, whereas each round of check runs renews the
// evidence.
func (r Reader) hasLostModelOf(fit *Fit) bool {
	g := fit.Group()
	unnamed := proto.Cell{Workload: g.Workload, GPU: g.GPU, Driver: g.Driver, ChunkSize: g.ChunkSize, Env: g.Env}
	named := unnamed
	named.Torch = g.Torch
	named.CUDA = g.CUDA
	lost := slices.Clone(fit.programs())
	for _, cell := range []proto.Cell{unnamed, named} {
		if len(lost) == 0 {
			break
		}
		for _, family := range registry.FamiliesOf(fit.Key.Origin, cell) {
			p := r.View.Programs[family]
			isKept := func(d proto.Digest) bool { return p != nil && (p.Digest == d || slices.Contains(p.Earlier, d)) }
			lost = slices.DeleteFunc(lost, isKept)
		}
	}
	return len(lost) > 0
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
