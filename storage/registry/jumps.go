package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// JumpsOf returns the jumps in the memory model of a cell's job, even if that model is stale.
func (v View) JumpsOf(origin proto.Origin, c proto.Cell) jumpmap.Map {
	if p := v.Programs[FamilyOf(origin, c)]; p != nil {
		return p.Jumps
	}
	return jumpmap.Map{}
}

// listJumps returns the jumps that lie within the sizes of a sweep's records.
func (v View) listJumps(records []*Record) (found []proto.Jump) {
	if len(records) == 0 || !v.hasJumps() {
		return nil
	}
	jobOf := func(r *Record) FamilyKey { return FamiliesOf(r.Key.Origin, r.Cell)[0] }
	jobs := lists.Group(records, jobOf)
	for _, job := range jobs {
		lengths := lists.Distinct(job, func(r *Record) int { return r.Cell.SeqLen })
		batches := lists.Distinct(job, func(r *Record) int { return r.Cell.Batch })
		for _, jump := range v.JumpsOf(job[0].Key.Origin, v.findModelledCell(job[0])).List() {
			hasLengths := jump.SeqLen[0] < slices.Max(lengths) && jump.SeqLen[1] > lengths[0]
			hasBatches := jump.Batch[0] <= slices.Max(batches) && jump.Batch[1] >= batches[0]
			if len(jobs) > 1 {
				jump.Cells = describeFamily(job)
			}
			if hasLengths && hasBatches {
				found = append(found, jump)
			}
		}
	}
	return found
}

// findModelledCell returns a record's cell, naming the torch that it ran under if that version has a memory model of
// its own.
func (v View) findModelledCell(r *Record) proto.Cell {
	named := r.CellAsRun()
	if v.Programs[FamilyOf(r.Key.Origin, named)] == nil {
		return r.Cell
	}
	return named
}

// hasJumps reports whether any memory model has some.
func (v View) hasJumps() bool {
	for _, p := range v.Programs {
		if !p.Jumps.IsZero() {
			return true
		}
	}
	return false
}
