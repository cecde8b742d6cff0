package apiserver

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findMeasurement returns a known cell's measurement in a sweep. Without a sweep, it returns the one in force.
func findMeasurement(view registry.View, key registry.Key, id proto.MatrixID) (*registry.Record, error) {
	if id == "" {
		return view.Records.Get(key).InForce(), nil
	}
	sweep := view.Sweeps[id]
	if sweep == nil || sweep.Origin != key.Origin {
		return nil, coordinator.ErrUnknownSweep
	}
	return view.WithoutAnchorRuns(view.RecordOf(sweep, key.Cell)), nil
}

func listRuns(r *registry.Record) []api.CellRun {
	runs := []api.CellRun{}
	for _, run := range r.Runs {
		runs = append(runs, api.CellRun{Quota: run.Quota, Outcome: run.Outcome, Why: run.Why, Agent: run.Agent,
			Finished: run.AppliedTime, Seconds: run.Seconds, Trace: run.Trace})
	}
	return runs
}

// listSources returns the traces behind a cell's prediction. Only the newest version of a memory model keeps its
// inputs, so they also stand for the earlier versions.
func listSources(view registry.View, r *registry.Record) []proto.Digest {
	sources := []proto.Digest{}
	p := r.Prediction
	if p != nil && p.Trace != "" {
		return append(sources, p.Trace)
	}
	if p == nil || p.Program == "" {
		return sources
	}
	for family, model := range view.Programs {
		if family.Origin == r.Key.Origin && (model.Digest == p.Program || slices.Contains(model.Earlier, p.Program)) {
			sources = append(sources, model.Inputs...)
		}
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}
