package jobchange

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// findHigherRuns returns the highest recording of a spot check's cell, if it exceeds all that the old cell has and can
// be added to it. old may be nil.
func findHigherRuns(r, old *registry.Record) []registry.Run {
	hasRecording := old != nil && old.InForce() == old && old.Recording() != nil
	if !hasRecording || FindExcess(r, old) == 0 {
		return nil
	}
	highest := findHighestRun(r, old)
	if slices.ContainsFunc(old.Runs, func(own registry.Run) bool { return own.Task == highest.Task }) {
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

// FindExcess returns by how much the runs of one cell exceed all those of another, or 0. Either may be nil.
func FindExcess(r, old *registry.Record) proto.Bytes {
	if r == nil || old == nil || len(r.Runs) == 0 {
		return 0
	}
	old = old.InForce() // a cell that is being measured again may have no peaks of its own yet
	highest := findHighestRun(r, old)
	return max(0, highest.Exceeds(peaksOf(old))-old.Excess())
}

// findVersionNow returns the version that a check's copy has by now. While it has none, that is the one checked.
func findVersionNow(v registry.View, check *registry.SpotCheck) proto.Workload {
	known := v.Jobs.Known[check.Job].VersionedCopy(check.Copy)
	if known == nil {
		return check.Workload
	}
	return check.Workload.WithJobVersion(known.Version)
}

// listChecksOf returns the spot checks that still have their runs, and whose runs count for a version of a job.
func listChecksOf(v registry.View, w proto.Workload) []*registry.SpotCheck {
	return v.Jobs.ListSpotChecks(func(check *registry.SpotCheck) bool {
		return v.Sweeps[check.Sweep] != nil && (check.Workload.Equal(w) || findVersionNow(v, check).Equal(w))
	})
}

// ListCheckedCells returns the cells that spot checks have for a version of a job, on all GPU models and drivers.
func ListCheckedCells(v registry.View, w proto.Workload) (records []*registry.Record) {
	for _, check := range listChecksOf(v, w) {
		records = append(records, listRecords(v, check)...)
	}
	return records
}

// HandOver returns the higher runs of a spot check that has ended, each for the cell that holds for the check's copy.
// If a run has no such cell yet while some host has that copy, the check's sweep must stay, since answers rest on it.
func HandOver(v registry.View, check *registry.SpotCheck) (handed []registry.Confirmation, mustStay bool) {
	for _, r := range listRecords(v, check) {
		old := v.Records.Get(registry.Key{Origin: check.Origin, Cell: r.Recheck.Of})
		heir := findHeir(v, check, r, old)
		if higher := findHigherRuns(r, heir); higher != nil {
			handed = append(handed, registry.Confirmation{Key: heir.Key, Alike: heir.Alike, Runs: higher})
		}
		mustStay = mustStay || (heir == nil && FindExcess(r, old) > 0)
	}
	return handed, mustStay && len(findHosts(v, check)) > 0
}

// findHeir returns the cell whose result holds for a check's copy in the place of r, or nil. old may be nil.
func findHeir(v registry.View, check *registry.SpotCheck, r, old *registry.Record) *registry.Record {
	for _, like := range []*registry.Record{cmp.Or(old, r), r} { // they may differ in whether they name their torch
		cell := like.Cell
		cell.Workload = findVersionNow(v, check)
		heir := v.Records.Get(registry.Key{Origin: check.Origin, Cell: cell.ID()})
		if heir == nil || heir.Recheck != nil || heir.InForce() != heir {
			continue
		}
		hasCopy := findMaker(heir).Copy == check.Copy || slices.Contains(heir.Alike, check.Copy)
		if HasResult(heir) && (hasCopy || check.Reason != registry.SpotCheckForCopy) {
			return heir
		}
	}
	return nil
}
