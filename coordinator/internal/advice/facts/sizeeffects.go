package facts

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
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

// UnusedAxes says which of the swept axes make no difference to a job's allocations. That takes several sizes that were
// recorded, for sweeps that compare their sizes. Both are set for a job that allocates the same at every swept size.
type UnusedAxes struct{ Length, Batch bool }

// UnusedAxes compares the recordings of the job's swept cells. It stops at the first that show a difference.
//
// A single size that was measured outside the matrices can show that an axis is unused, but cannot end that doubt. Two
// such sizes may be alike by chance, so they are not compared where the job's matrices have other settings.
func (k *Knowledge) UnusedAxes() UnusedAxes {
	unused := k.findUnusedAxes(false)
	if unused != (UnusedAxes{}) || !slices.ContainsFunc(k.sweeps, k.reader.isOfSingleSize) {
		return unused
	}
	if k.FindSweptRelative() != nil {
		return UnusedAxes{}
	}
	return k.findUnusedAxes(true)
}

func (k *Knowledge) findUnusedAxes(withSingleSizes bool) UnusedAxes {
	if k.isSameWithin(withSingleSizes, func(*Fact) Size { return Size{} }) {
		return UnusedAxes{Length: true, Batch: true}
	}
	hasSeveralBatches := k.Summary.Domain.Batch[0] < k.Summary.Domain.Batch[1]
	return UnusedAxes{
		Length: k.isSameWithin(withSingleSizes, func(f *Fact) Size { return Size{Batch: f.Batch} }),
		Batch: hasSeveralBatches &&
			k.isSameWithin(withSingleSizes, func(f *Fact) Size { return Size{SeqLen: f.SeqLen} }),
	}
}

// through returns the sizes that have a cell's values on the unused axes, and any value on the other.
func (u UnusedAxes) through(cell proto.Cell) proto.Domain {
	d := Everywhere()
	if u.Length {
		d.SeqLen = proto.Range{cell.SeqLen, cell.SeqLen}
	}
	if u.Batch {
		d.Batch = proto.Range{cell.Batch, cell.Batch}
	}
	return d
}

// isSameWithin reports whether the swept cells of each row allocate alike, and some row has several sizes.
func (k *Knowledge) isSameWithin(withSingleSizes bool, rowOf func(*Fact) Size) (hasSeveral bool) {
	// The digest includes the allocator's segments, so only recordings with the same settings are compared.
	type row struct {
		Size
		env, torch string
	}
	seen := map[row]allocations{}
	compared := map[row]Size{}
	isRecorded := func(t *Traits) bool { return t.hasAllocations && t.IsSwept && k.MatchesTorch(t) }
	for f := range k.Cells.Select(Filter{Domain: Everywhere(), Test: isRecorded}) {
		isSingleSize := k.reader.isSingleSize(f)
		if isSingleSize && !withSingleSizes {
			continue
		}

		at := row{rowOf(f), f.env, f.Torch}
		seen[at] = cmp.Or(seen[at], f.readAllocations())
		if seen[at] != f.readAllocations() {
			return false
		}
		if k.isCompared(f, isSingleSize) {
			compared[at] = cmp.Or(compared[at], f.Size)
			hasSeveral = hasSeveral || compared[at] != f.Size
		}
	}
	return hasSeveral
}

// isCompared reports whether one of a cell's sweeps compares its sizes.
func (k *Knowledge) isCompared(f *Fact, isSingleSize bool) bool {
	if isSingleSize {
		return k.Group.Workload.IsUsersOwn()
	}
	return slices.ContainsFunc(k.listSweeps(f), func(s *registry.Sweep) bool { return s.ComparesSizes })
}

// listSweeps returns those that have asked for a cell, the oldest first.
func (k *Knowledge) listSweeps(f *Fact) []*registry.Sweep {
	return k.keepAsking(cmp.Or(k.reader.View.Records.Get(f.record.Key), f.record).Sweeps)
}

// keepAsking returns those of some sweeps that ask for their cells. A spot check does not, nor one for a job's report.
func (k *Knowledge) keepAsking(ids []proto.MatrixID) (sweeps []*registry.Sweep) {
	for _, id := range ids {
		if s := k.reader.View.Sweeps[id]; s != nil && !s.IsForReport() && !s.IsSpotCheck() {
			sweeps = append(sweeps, s)
		}
	}
	return sweeps
}

// listSubmissions returns the sweeps with which people have submitted the job's matrices, the newest first. They are
// those of all its versions, since the fleet sweeps a changed job by what was submitted for an earlier one.
func (k *Knowledge) listSubmissions() (sweeps []*registry.Sweep) {
	own := k.keepAsking(k.sweeps)
	for _, s := range k.reader.View.Sweeps {
		isSameMatrix := func(other *registry.Sweep) bool { return other.Origin == s.Origin && other.Name == s.Name }
		if s.IsByHand() && slices.ContainsFunc(own, isSameMatrix) {
			sweeps = append(sweeps, s)
		}
	}
	slices.SortFunc(sweeps, func(a, b *registry.Sweep) int { return cmp.Compare(b.Index, a.Index) })
	return sweeps
}

// ListSweptAlone returns the sizes with a value on the unused axes that the last matrix with that value has alone. That
// is how an operator says that the job has just this length or batch size.
func (k *Knowledge) ListSweptAlone(unused UnusedAxes) (alone formulaset.Sizes) {
	isInLater := map[proto.Domain]bool{}
	for _, s := range k.listSubmissions() {
		values := map[proto.Domain]bool{}
		for _, id := range s.Cells {
			if cell := k.reader.View.RecordOf(s, id).Cell; cell.Workload.Name == k.Group.Workload.Name {
				values[unused.through(cell)] = true
			}
		}
		for d := range values {
			if len(values) == 1 && !isInLater[d] {
				alone = append(alone, d)
			}
			isInLater[d] = true
		}
	}
	return alone
}
