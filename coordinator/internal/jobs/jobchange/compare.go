package jobchange

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A cell whose first recording differs from the old one is recorded again, to learn whether the job varies by itself.
const (
	// equalRecordings is how many must agree with each other to show that it does not.
	equalRecordings = 3
	// maxRecordings is how many it gets if it does. With fewer, one of 60 unchanged cells would often seem to differ.
	maxRecordings = 10
	// An edit that raises a peak by more than this share and amount makes a new version, however much the job varies.
	editShare = 0.1
	editBytes = 32 * proto.MiB
)

// verdict is what the runs of one cell of a spot check say so far.
type verdict int

const (
	// undecided means that it takes one more recording, and awaited that a run or a replay is under way.
	undecided verdict = iota
	awaited
	same
	different
	// failed means that its runs crashed or were disturbed, so nothing is known.
	failed
)

// rules are the same for all cells of a spot check.
type rules struct {
	reason registry.SpotCheckReason
	margin proto.Bytes
	// knownToVary says that runs of the job have differed from each other.
	knownToVary bool
}

// compareCell holds a cell of a spot check against the old one, which may be nil. It explains a difference or a
// failure.
func compareCell(r, old *registry.Record, by rules) (verdict, string) {
	if r.AwaitsRecording() {
		return awaited, ""
	}
	old = cmp.Or(old, &registry.Record{})
	hadLeftovers := old.Habits().ChangesNextRun()
	old = old.InForce()
	fills := r.CountRuns(proto.VerdictFail, proto.VerdictConfirm) > 0
	switch {
	case fills && old.FilledCard() != nil:
		return same, ""
	case fills:
		return different, r.Cell.String() + " no longer fits the card"
	case r.CountRuns(proto.VerdictPass) < r.Recheck.Recordings:
		return failed, quote(r.Runs[len(r.Runs)-1])
	case hadLeftovers && by.reason == registry.SpotCheckForCopy: // a mended job must not inherit that doubt
		return different, "the old version was changed by its own output"
	case !hadLeftovers && r.Habits().ChangesNextRun():
		return different, "it is changed by its own output"
	case looksUpOtherVariables(r, old, by.reason):
		return different, "it looks up other variables that its agent does not pass on"
	case r.Recheck.Limit > 0:
		return compareWithLimit(r)
	case old.FilledCard() != nil:
		return different, r.Cell.String() + " fits the card now"
	case old.Recording() == nil: // it was retracted or removed meanwhile
		return same, ""
	}
	c := comparison{before: listSamples(old), now: listSamples(r), rules: by}
	if by.reason == registry.SpotCheckForReport { // the run that missed is in question, and shows no usual variation
		c.before = c.before[:1]
	}
	c.knownToVary = c.knownToVary || (old.Prediction != nil && old.Prediction.Varies)
	return c.decide(), c.describe(r.Cell)
}

// looksUpOtherVariables reports whether the old results would hide a doubt about a variable, or hand one down to a job
// that was mended. Equal allocations say nothing here, since both versions have run without the variable.
func looksUpOtherVariables(r, old *registry.Record, reason registry.SpotCheckReason) bool {
	if len(old.Runs) == 0 {
		return false
	}
	before := old.Habits().ListWithheldSettings()
	now := r.Habits().ListWithheldSettings()
	if reason == registry.SpotCheckForCopy {
		return !slices.Equal(before, now)
	}
	return slices.ContainsFunc(now, func(name string) bool { return !slices.Contains(before, name) })
}

// compareWithLimit decides a cell that has no earlier recording. Its result stands if it is enough for the new one.
func compareWithLimit(r *registry.Record) (verdict, string) {
	if r.Prediction == nil && r.Recording().Trace != nil {
		return awaited, ""
	}
	need := cmp.Or(r.Prediction, &proto.Prediction{}).Boundary.Boundary
	switch {
	case need <= 0:
		return different, r.Cell.String() + " cannot be replayed"
	case need > r.Recheck.Limit:
		return different, fmt.Sprintf("%s needs %s instead of %s", r.Cell, need.InMiB(), r.Recheck.Limit.InMiB())
	}
	return same, ""
}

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

func listSamples(r *registry.Record) (samples []sample) {
	for _, run := range r.Runs {
		if run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass {
			samples = append(samples, sampleOf(run.Meters, run.Allocations))
		}
	}
	return samples
}

func differ(samples []sample) bool {
	return slices.ContainsFunc(samples, func(s sample) bool { return !s.allocatesLike(samples[0]) })
}

// comparison has one cell's recordings from before and from the spot check. Neither list is empty.
type comparison struct {
	before, now []sample
	rules
}

// decide needs one run if that allocates as before, or very differently. Otherwise further runs show whether the job
// varies by itself. If it does, its peaks may differ from the old ones by as much as they do from run to run.
func (c comparison) decide() verdict {
	old := c.before[0]
	contextHolds := slices.ContainsFunc(c.now, func(s sample) bool { return s.outsideGrowth(old) <= c.margin })
	isRepeated := slices.ContainsFunc(c.now, func(s sample) bool {
		return slices.ContainsFunc(c.before, s.allocatesLike)
	})
	first := c.now[0].allocated
	isFarOff := first > 2*old.allocated || 2*first < old.allocated
	mayBeSame := contextHolds && !c.hasOutgrown()
	mayBeNoise := c.varies() && mayBeSame
	switch {
	case isRepeated && mayBeSame:
		return same
	case isFarOff && !c.knownToVary:
		return different
	case mayBeNoise && len(c.now) > 1 && c.isWithinSpread():
		return same
	case len(c.now) < equalRecordings, mayBeNoise && len(c.now) < maxRecordings:
		return undecided
	}
	return different
}

// hasOutgrown reports whether a new recording lies too far above all old ones to be of the same version.
func (c comparison) hasOutgrown() bool {
	before := slices.Max(lists.Map(c.before, sample.peakAllocated))
	growth := slices.Max(lists.Map(c.now, sample.peakAllocated)) - before
	return c.reason == registry.SpotCheckForCopy && growth > max(editBytes, proto.Bytes(editShare*float64(before)))
}

// describe says how the highest new recording differs from the first old one.
func (c comparison) describe(cell proto.Cell) string {
	old := c.before[0].allocated.RoundUp(proto.MiB)
	now := slices.Max(lists.Map(c.now, sample.peakAllocated)).RoundUp(proto.MiB)
	if old == now {
		return cell.String() + " uses its memory differently"
	}
	return fmt.Sprintf("%s allocates %s instead of %s", cell, now.InMiB(), old.InMiB())
}

func (s sample) peakAllocated() proto.Bytes { return s.allocated }
func (s sample) peakReserved() proto.Bytes  { return s.reserved }

func (c comparison) varies() bool { return c.knownToVary || differ(c.before) || differ(c.now) }

// isWithinSpread reports whether the gap between the old and the new peaks is no wider than either's own spread.
// Unless the job was edited, lower peaks are no gap: its highest run so far may come again.
func (c comparison) isWithinSpread() bool {
	for _, peak := range []func(sample) proto.Bytes{sample.peakAllocated, sample.peakReserved} {
		before := lists.Map(c.before, peak)
		now := lists.Map(c.now, peak)
		spread := max(slices.Max(before)-slices.Min(before), slices.Max(now)-slices.Min(now))
		gap := slices.Min(now) - slices.Max(before)
		if c.reason == registry.SpotCheckForCopy {
			gap = max(gap, slices.Min(before)-slices.Max(now))
		}
		if gap > spread {
			return false
		}
	}
	return true
}
