package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// The peak of a job without jumps is convex and rises with the length. So a run shows a step if it has more tensors
// than a longer one, or than the line between two others gives. Neither an estimate nor a memory model that has missed
// the step can say where it lies, so a size then gets what the next larger run needed.

// EstimateOverSteps is Estimate for an answer. What runs have exceeded is still held against the plain estimate, so
// that allowing for steps lowers no margin.
func (s *Set) EstimateOverSteps(size facts.Size) Estimate {
	return s.estimateWith(size, s.allocatorNeed, s.isStepped())
}

// IsStepped reports whether estimates allow for steps that no memory model knows.
func (s *Set) IsStepped() bool { return s.isStepped() && s.jumps().IsZero() }

// findIfStepped reports whether estimates must allow for steps between the swept cells.
func (s *Set) findIfStepped() bool {
	if !s.jumps().IsZero() {
		return true
	}
	tensors := grid{Set: s, allocatorNeedOf: tensorsOf}
	exceedsEstimate := func(f *facts.Fact) bool {
		line := tensors.interpolate(f.Size)
		return line.Above != nil && isJump(s.underQuotaKind(tensorsOf(f))-line.Boundary, f)
	}
	if s.isOutdone() {
		return false
	}
	return slices.ContainsFunc(s.checks(), exceedsEstimate) || s.hasKink()
}

// hasKink reports whether no one curve comes near the tensors of all recordings of some batch size. The job may then
// jump anywhere between them, even where no check run has fallen.
func (s *Set) hasKink() bool {
	if s.traits().ExactModel {
		return false
	}
	rows := lists.Group(s.listPeaks(), func(r jumps.Run) int { return r.Batch })
	return slices.ContainsFunc(rows, func(row []jumps.Run) bool {
		return len(row) >= jumps.FewestLengths && !jumps.IsRoughlySmooth(row)
	})
}

// mostReadForEstimate is up to how many cells of a table an estimate reads them all.
const mostReadForEstimate = 512

// listPeaks returns the tensors of the recorded sizes, the smallest size first. Of a larger table it takes only the
// check runs, so that a question stays fast.
func (s *Set) listPeaks() []jumps.Run {
	recorded := slices.SortedStableFunc(slices.Values(s.checks()), compareSizes)
	if s.job.Summary.Count <= mostReadForEstimate {
		recorded = s.listRecorded()
	}
	metered := lists.Keep(recorded, func(f *facts.Fact) bool { return tensorsOf(f) > 0 })
	return lists.Map(metered, func(f *facts.Fact) jumps.Run {
		return jumps.Run{Size: jumps.Size(f.Size), Peak: int64(tensorsOf(f))}
	})
}

// tensorsOf returns their peak in a cell's recording, or 0.
func tensorsOf(f *facts.Fact) proto.Bytes {
	if f.Recording == nil || f.Recording.PeakAllocated == nil {
		return 0
	}
	return *f.Recording.PeakAllocated
}

func isJump(excess proto.Bytes, at *facts.Fact) bool {
	return int64(excess) >= jumps.Least(int64(tensorsOf(at)))
}

// ListRunsAmongSteps returns the recorded sizes if they show a step that the memory model has missed, and otherwise
// none. The smallest comes first. A model that check runs have found exact knows why its peaks bend.
func (s *Set) ListRunsAmongSteps() []facts.Size { return s.runsAmongSteps() }

func (s *Set) findRunsAmongSteps() []facts.Size {
	v := s.verdict()
	if !v.isInexact && !v.wasEverHigh {
		return nil
	}
	recorded := s.listRecorded()
	type row struct{ batch, side int }
	rows := lists.Group(recorded, func(f *facts.Fact) row { return row{f.Batch, s.sideOf(f.Size)} })
	mayHideBends := v.isInexact && s.jumps().Padding.IsZero()
	hasStep := slices.ContainsFunc(rows, hasFall) || (mayHideBends && slices.ContainsFunc(rows, hasBend))
	if !hasStep {
		return nil
	}
	return lists.Map(recorded, func(f *facts.Fact) facts.Size { return f.Size })
}

// listRecorded returns a recorded cell for each size, the smallest first. Of very many sizes, it takes an even sample.
func (s *Set) listRecorded() []*facts.Fact {
	isRecorded := func(t *facts.Traits) bool { return t.IsRecorded && s.job.MatchesTorch(t) }
	recorded := slices.Collect(s.job.Cells.Select(facts.Filter{Domain: facts.Everywhere(), Test: isRecorded}))
	slices.SortStableFunc(recorded, compareSizes)
	recorded = slices.CompactFunc(recorded, func(a, b *facts.Fact) bool { return a.Size == b.Size })
	if len(recorded) <= mostCompared {
		return recorded
	}
	sample := make([]*facts.Fact, mostCompared)
	for i := range sample {
		sample[i] = recorded[i*(len(recorded)-1)/(len(sample)-1)]
	}
	return sample
}

func compareSizes(a, b *facts.Fact) int { return a.Compare(b.Size) }

// sideOf returns the last side of the known jumps that a size may be on.
func (s *Set) sideOf(size facts.Size) int {
	_, last := s.jumps().SidesAt(jumps.Size(size))
	return last
}

// hasFall and hasBend take recorded cells of one batch size, the shortest first.
func hasFall(row []*facts.Fact) bool {
	for i, f := range row[:len(row)-1] {
		if isJump(tensorsOf(f)-tensorsOf(row[i+1]), f) {
			return true
		}
	}
	return false
}

func hasBend(row []*facts.Fact) bool {
	for i := 1; i+1 < len(row); i++ {
		if isAboveLine(row[i-1], row[i], row[i+1]) || isAboveLine(row[0], row[i], row[len(row)-1]) {
			return true
		}
	}
	return false
}

func isAboveLine(shorter, middle, longer *facts.Fact) bool {
	part := float64(middle.SeqLen-shorter.SeqLen) / float64(longer.SeqLen-shorter.SeqLen)
	line := tensorsOf(shorter) + proto.Bytes(part*float64(tensorsOf(longer)-tensorsOf(shorter)))
	return isJump(tensorsOf(middle)-line, middle)
}

// BoundOverSteps returns the memory model's boundary at the next larger run, if the model has missed a step. It is 0
// otherwise. Of several such runs it takes the lowest.
func (s *Set) BoundOverSteps(size facts.Size) (lowest proto.Bytes) {
	if len(s.runsAmongSteps()) == 0 {
		return 0
	}
	isLarger := func(run facts.Size) bool {
		return jumps.Size(size).IsAtMost(jumps.Size(run)) && s.sideOf(run) == s.sideOf(size)
	}
	larger := lists.Keep(s.runsAmongSteps(), isLarger)
	for _, row := range lists.Group(larger, func(run facts.Size) int { return run.Batch }) {
		lowest = facts.Lowest(lowest, s.BoundaryAt(row[0]))
	}
	return max(lowest, s.BoundBeforeFalls(size))
}
