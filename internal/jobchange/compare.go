package jobchange

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxRecordings is how often a spot check records a cell whose allocations vary, to learn by how much they do.
const maxRecordings = 5

// sample is what a spot check compares of one recording.
type sample struct {
	// allocations is empty in the recordings of agents before 0.8.0.
	allocations         string
	allocated, reserved proto.Bytes
	// outside is the memory outside the allocator, and context the GPU's baseline. Each is 0 if it is not known.
	outside, context proto.Bytes
}

func sampleOf(m proto.Meters, allocations string) sample {
	outside, _ := m.OutsideAllocator()
	return sample{allocations, amount(m.PeakAllocated), amount(m.PeakReserved), outside, m.BaselineContext}
}

func amount(b *proto.Bytes) proto.Bytes { return *cmp.Or(b, new(proto.Bytes)) }

// allocatesLike reports whether two runs made the same allocations, or had the same peaks if no more is known.
func (s sample) allocatesLike(old sample) bool {
	samePeaks := s.allocated == old.allocated && s.reserved == old.reserved
	return samePeaks && (old.allocations == "" || s.allocations == old.allocations)
}

// outsideGrowth returns how much more a run holds outside the allocator, apart from what its GPU accounts for.
func (s sample) outsideGrowth(old sample) proto.Bytes {
	if s.outside == 0 || old.outside == 0 {
		return 0
	}
	if s.context == 0 || old.context == 0 {
		return s.outside - old.outside
	}
	return (s.outside - s.context) - (old.outside - old.context)
}

// comparison has one cell's recordings from before and from the spot check.
type comparison struct {
	cell        proto.Cell
	before, now []sample
	// knownToVary says that a test run freed its memory in another order than the recording did.
	knownToVary bool
}

func newComparison(r *registry.Record) comparison {
	c := comparison{cell: r.Cell, knownToVary: r.Prediction != nil && r.Prediction.Varies}
	for _, run := range r.Runs {
		if run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass {
			c.before = append(c.before, sampleOf(run.Meters, run.Allocations))
		}
	}
	return c
}

// decide needs one run if that allocates as before, or very differently. Otherwise a second run shows whether the job
// varies by itself. If it does, its peaks may differ from the old ones by as much as they do from run to run.
func (c comparison) decide(margin proto.Bytes) Finding {
	if len(c.now) == 0 {
		return Undecided
	}
	old := c.before[0]
	contextHolds := slices.ContainsFunc(c.now, func(s sample) bool { return s.outsideGrowth(old) <= margin })
	isRepeated := slices.ContainsFunc(c.now, func(s sample) bool {
		return slices.ContainsFunc(c.before, s.allocatesLike)
	})
	first := c.now[0].allocated
	isFarOff := first > 2*old.allocated || 2*first < old.allocated
	switch {
	case isRepeated && contextHolds:
		return Same
	case len(c.now) == 1 && !isFarOff:
		return Undecided
	case len(c.now) == 1 || !c.varies() || !contextHolds:
		return Different
	case c.isWithinSpread(sample.peakAllocated) && c.isWithinSpread(sample.peakReserved):
		return Same
	case len(c.now) < maxRecordings:
		return Undecided
	}
	return Different
}

func (s sample) peakAllocated() proto.Bytes { return s.allocated }
func (s sample) peakReserved() proto.Bytes  { return s.reserved }

func (c comparison) varies() bool {
	differ := func(samples []sample) bool {
		return slices.ContainsFunc(samples, func(s sample) bool { return !s.allocatesLike(samples[0]) })
	}
	return c.knownToVary || differ(c.before) || differ(c.now)
}

// isWithinSpread reports whether the gap between the old and the new peaks is no wider than either's own spread.
func (c comparison) isWithinSpread(peak func(sample) proto.Bytes) bool {
	before := lists.Map(c.before, peak)
	now := lists.Map(c.now, peak)
	spread := max(slices.Max(before)-slices.Min(before), slices.Max(now)-slices.Min(now))
	gap := max(slices.Min(now)-slices.Max(before), slices.Min(before)-slices.Max(now))
	return gap <= spread
}
