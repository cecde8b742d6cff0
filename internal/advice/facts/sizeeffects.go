package facts

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// allocations is equal for two recordings that have asked for the same memory in the same order.
type allocations struct {
	digest string
	// peak tells recordings apart of which only the beginning was kept.
	peak proto.Bytes
}

func (f *Fact) readAllocations() allocations {
	run := f.record.Recording()
	if run == nil {
		return allocations{}
	}
	return allocations{run.Allocations, *cmp.Or(run.Meters.PeakAllocated, new(proto.Bytes))}
}

// SizeEffects says which of the swept sizes make no difference to a job's allocations. Each takes several values that
// were recorded, for sweeps that compare their sizes.
type SizeEffects struct {
	// IgnoresAll says that the job allocates the same at every size. The others are set only if it does not.
	IgnoresAll                  bool
	IgnoresLength, IgnoresBatch bool
}

// SizeEffects compares the recordings of the job's swept cells. It stops at the first that show a difference.
func (k *Knowledge) SizeEffects() SizeEffects {
	batchOf := func(f *Fact) Size { return Size{Batch: f.Batch} }
	lengthOf := func(f *Fact) Size { return Size{SeqLen: f.SeqLen} }
	if k.isSameWithin(func(*Fact) Size { return Size{} }) {
		return SizeEffects{IgnoresAll: true}
	}
	hasSeveralBatches := k.Summary.Domain.Batch[0] < k.Summary.Domain.Batch[1]
	return SizeEffects{
		IgnoresLength: k.isSameWithin(batchOf),
		IgnoresBatch:  hasSeveralBatches && k.isSameWithin(lengthOf),
	}
}

// isSameWithin reports whether the swept cells of each row allocate alike, and some row has several sizes.
func (k *Knowledge) isSameWithin(rowOf func(*Fact) Size) (hasSeveral bool) {
	// The digest includes the allocator's segments, so only recordings with the same settings are compared.
	type row struct {
		Size
		env, torch string
	}
	seen := map[row]allocations{}
	compared := map[row]Size{}
	isRecorded := func(t *Traits) bool { return t.hasAllocations && t.IsSwept && k.MatchesTorch(t) }
	for f := range k.Cells.Select(Filter{Domain: Everywhere(), Test: isRecorded}) {
		at := row{rowOf(f), f.env, f.Torch}
		seen[at] = cmp.Or(seen[at], f.readAllocations())
		if seen[at] != f.readAllocations() {
			return false
		}
		if slices.ContainsFunc(k.listSweeps(f), func(s *registry.Sweep) bool { return s.ComparesSizes }) {
			compared[at] = cmp.Or(compared[at], f.Size)
			hasSeveral = hasSeveral || compared[at] != f.Size
		}
	}
	return hasSeveral
}

// listSweeps returns those that have asked for a cell, the oldest first. One for a job's report asks for nothing.
func (k *Knowledge) listSweeps(f *Fact) (sweeps []*registry.Sweep) {
	view := k.reader.View
	newest := cmp.Or(view.Records.Get(f.record.Key), f.record)
	for _, id := range newest.Sweeps {
		if s := view.Sweeps[id]; s != nil && !s.IsForReport() && !s.IsSpotCheck() {
			sweeps = append(sweeps, s)
		}
	}
	return sweeps
}

// IsSweptAlone reports whether a domain is one size, and the last matrix that somebody submitted with it has no other.
// That is how an operator says that the job has just this size.
func (k *Knowledge) IsSweptAlone(d proto.Domain) bool {
	size := Size{SeqLen: d.SeqLen[0], Batch: d.Batch[0]}
	if d != size.Domain() {
		return false
	}
	var last *registry.Sweep
	for _, f := range k.Cells.At(size) {
		for _, s := range k.listSweeps(f) {
			if s.CatchUp == nil && (last == nil || s.Index > last.Index) {
				last = s
			}
		}
	}
	hasOtherSize := func(id proto.CellID) bool {
		cell := k.reader.View.RecordOf(last, id).Cell
		return cell.SeqLen != size.SeqLen || cell.Batch != size.Batch
	}
	return last != nil && !slices.ContainsFunc(last.Cells, hasOtherSize)
}
