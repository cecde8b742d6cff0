package jobchange

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findHigherRuns returns the highest recording of a spot check's cell, if it exceeds all that the old cell has and can
// be added to it. old may be nil.
func findHigherRuns(v registry.View, r, old *registry.Record) []registry.Run {
	hasRecording := old != nil && old.InForce() == old && old.Recording() != nil
	if !hasRecording || len(r.Runs) == 0 || !registry.AllApplyVersion9(v.Members) {
		return nil
	}
	highest := findHighestRun(r, old)
	if highest.Exceeds(peaksOf(old)) <= old.Excess() || isRunOf(old)(highest) {
		return nil
	}
	return []registry.Run{highest}
}

// findHighestRun returns the run of r that lies farthest above the result of old. r must have runs.
func findHighestRun(r, old *registry.Record) registry.Run {
	peaks := peaksOf(old)
	return slices.MaxFunc(r.Runs, func(a, b registry.Run) int {
		return cmp.Compare(a.Exceeds(peaks), b.Exceeds(peaks))
	})
}

// peaksOf returns the peaks that a cell's result comes from, as far as they are known.
func peaksOf(r *registry.Record) proto.Meters {
	if run := r.Recording(); run != nil {
		return run.Meters
	}
	return proto.Meters{PeakAllocated: &cmp.Or(r.Prediction, &proto.Prediction{}).PeakAllocated}
}

func isRunOf(r *registry.Record) func(registry.Run) bool {
	return func(run registry.Run) bool {
		return slices.ContainsFunc(r.Runs, func(own registry.Run) bool { return own.Task == run.Task })
	}
}

// FindSpotCheckExcess returns by how much a cell's runs in spot checks exceed all its own. Answers add that until the
// runs have been stored with a cell.
func FindSpotCheckExcess(v registry.View, old *registry.Record) (most proto.Bytes) {
	for _, check := range v.Jobs.SpotChecks {
		sweep := v.Sweeps[check.Sweep]
		if sweep == nil || !check.Workload.Equal(old.Cell.Workload) {
			continue
		}
		like := v.RecordOf(sweep, sweep.Cells[0]).Cell
		twin := old.Cell
		twin.Workload = like.Workload
		twin.Torch = like.Torch
		twin.CUDA = like.CUDA
		r := v.Records.Get(registry.Key{Origin: old.Key.Origin, Cell: twin.ID()})
		isOfCheck := r != nil && r.Recheck != nil && r.Recheck.Of == old.Key.Cell
		if isOfCheck && len(r.Runs) > 0 {
			highest := findHighestRun(r, old)
			most = max(most, highest.Exceeds(peaksOf(old))-old.Excess())
		}
	}
	return most
}
