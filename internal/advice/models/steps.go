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
	return slices.ContainsFunc(s.checks(), exceedsEstimate) && !s.isOutdone()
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
	if !s.verdict().isInexact || !s.jumps().Padding.IsZero() {
		return nil
	}
	var recorded []*facts.Fact
	isRecorded := func(t *facts.Traits) bool { return t.IsRecorded && s.job.MatchesTorch(t) }
	for f := range s.job.Cells.Select(facts.Filter{Domain: facts.Everywhere(), Test: isRecorded}) {
		if len(recorded) == mostCompared { // so many runs leave no room for a step
			return nil
		}
		recorded = append(recorded, f)
	}
	slices.SortStableFunc(recorded, func(a, b *facts.Fact) int { return a.Compare(b.Size) })
	recorded = slices.CompactFunc(recorded, func(a, b *facts.Fact) bool { return a.Size == b.Size })
	type row struct{ batch, side int }
	rowOf := func(f *facts.Fact) row { return row{f.Batch, s.sideOf(f.Size)} }
	if !slices.ContainsFunc(lists.Group(recorded, rowOf), hasStep) {
		return nil
	}
	return lists.Map(recorded, func(f *facts.Fact) facts.Size { return f.Size })
}

// sideOf returns the last side of the known jumps that a size may be on.
func (s *Set) sideOf(size facts.Size) int {
	_, last := s.jumps().SidesAt(jumps.Size(size))
	return last
}

// hasStep takes recorded cells of one batch size, the shortest first.
func hasStep(row []*facts.Fact) bool {
	first := row[0]
	last := row[len(row)-1]
	for i, f := range row[:len(row)-1] {
		falls := isJump(tensorsOf(f)-tensorsOf(row[i+1]), f)
		bends := i > 0 && (isAboveLine(row[i-1], f, row[i+1]) || isAboveLine(first, f, last))
		if falls || bends {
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
	isLarger := func(run facts.Size) bool {
		return jumps.Size(size).IsAtMost(jumps.Size(run)) && s.sideOf(run) == s.sideOf(size)
	}
	larger := lists.Keep(s.runsAmongSteps(), isLarger)
	for _, row := range lists.Group(larger, func(run facts.Size) int { return run.Batch }) {
		lowest = facts.Lowest(lowest, s.BoundaryAt(row[0]))
	}
	return lowest
}
