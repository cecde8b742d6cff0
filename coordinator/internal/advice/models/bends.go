package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// Where no memory model explains the runs, nothing is interpolated between them. Package jumps says along which axes
// that is, and this file says what a size gets instead.

// mostReadForBends is up to how many recorded cells the search for bends reads them all.
const mostReadForBends = 512

// Bound is what a size may need between runs that are not explained. It is 0 if they are.
type Bound struct {
	Boundary proto.Bytes
	// GoesUpAndDown says that even a longer input may need less, so that only a run shows what the size needs.
	GoesUpAndDown bool
}

// BoundForModel returns the bound that a memory model's prediction is raised to.
func (s *Set) BoundForModel(size facts.Size) Bound {
	return s.findBound(size, s.modelBends().Bends, s.BoundaryAt)
}

// BoundForEstimate returns the bound that an estimate is raised to. An estimate explains no jump.
func (s *Set) BoundForEstimate(size facts.Size) Bound {
	return s.findBound(size, s.estimateBends(), func(at facts.Size) proto.Bytes { return s.Estimate(at).Boundary })
}

// ListBentRuns returns the recorded sizes, the smallest first, if the quotas may jump just after each. Otherwise it
// returns none.
func (s *Set) ListBentRuns() []facts.Size {
	if s.modelBends().IsZero() && !s.isRefuted() {
		return nil
	}
	return lists.Map(s.recorded(), func(f *facts.Fact) facts.Size { return f.Size })
}

func (s *Set) findBends(found jumps.Map, wasSearched bool) jumps.Bends {
	return s.findBendsOf(s.findPeakWithoutLeaps, found, wasSearched)
}

// hasBendsWithoutModel reports whether the runs bend as they were recorded. It asks nothing of the memory model, so
// the verdict on that may depend on it.
func (s *Set) hasBendsWithoutModel() bool {
	return !s.findBendsOf(tensorsOf, jumps.Map{}, false).IsZero()
}

func (s *Set) findBendsOf(peakOf func(*facts.Fact) proto.Bytes, found jumps.Map, wasSearched bool) jumps.Bends {
	if s.traits().ExactModel {
		return jumps.Bends{}
	}
	runs := lists.Map(s.recorded(), func(f *facts.Fact) jumps.Run {
		return jumps.Run{Size: f.Size, Peak: int64(peakOf(f)), Noise: int64(s.known.Noise())}
	})
	return jumps.FindBends(runs, found, wasSearched)
}

// modelBends are those that the memory model does not explain.
type modelBends struct {
	jumps.Bends
	// needAllowance says that some are left out, although the model follows them only roughly.
	needAllowance bool
}

// findModelBends leaves out the lengths if the model knows why they bend: check runs have found it exact, or it has
// foreseen its recordings. Neither shows that it knows where the peak falls.
func (s *Set) findModelBends() modelBends {
	wasSearched := s.known.Group.ChunkSize == 0 // see allocator.Family.WithJumps
	bends := s.findBends(s.jumps(), wasSearched)
	if !bends.InLength || bends.Known.Count() != s.jumps().Count() {
		return modelBends{Bends: bends}
	}
	alongBatches := jumps.Bends{InBatch: bends.InBatch, Known: bends.Known}
	isExact := !s.verdict().isInexact && !s.verdict().wasEverHigh
	foresight := s.foresight()
	knowsFalls := len(bends.Falls) == 0 || foresight.Falls
	switch {
	case isExact && len(bends.Falls) == 0, foresight.Boundaries && knowsFalls:
		return modelBends{Bends: alongBatches}
	case foresight.Peaks && (knowsFalls || !slices.ContainsFunc(bends.Falls, s.isDeep)):
		return modelBends{Bends: alongBatches, needAllowance: true}
	}
	return modelBends{Bends: bends}
}

// isDeep reports whether a fall is more than a rough model may be off by.
func (s *Set) isDeep(fall jumps.Fall) bool {
	return fall.Before.Peak-fall.After.Peak > (fall.Before.Peak-int64(s.growth().Fixed))/tolerance.Rough
}

// findBound gives a size what the next larger run needed. Before a fall no larger run says that, and where the runs go
// up and down the next may be a low one. predict returns the boundary that the answer's source gives any size.
func (s *Set) findBound(size facts.Size, bends jumps.Bends, predict func(facts.Size) proto.Bytes) Bound {
	// padded is the size in the next batch size along which there are runs to go by.
	padded := size
	if bends.InBatch {
		padded.Batch = s.findNextBatchAround(size)
	}
	var boundary proto.Bytes
	switch {
	case bends.InLength:
		boundary = s.findNextLargerNeed(size, bends)
	case bends.InBatch:
		// A model that does not explain the batch sizes mixes them up, so the runs of that one count too.
		inRow := max(predict(padded), s.interpolate(s.listRow(padded.Batch), size.SeqLen))
		boundary = facts.Lowest(inRow, s.findNextLargerNeed(size, bends))
	}
	if swing := proto.Bytes(bends.SwingAt(padded)); swing > 0 {
		betweenHighRuns := s.interpolate(keepHighRuns(s.listRow(padded.Batch), bends.Swings), size.SeqLen)
		return Bound{Boundary: max(boundary, predict(padded)+swing, betweenHighRuns), GoesUpAndDown: true}
	}
	return Bound{Boundary: max(boundary, s.scaleUpBeforeFalls(padded, bends.Falls))}
}

// findNextBatchAround returns the first batch size from that of a size on which has run at a shorter and at a longer
// length, or at the size's own. Failing that it returns the next that was swept, or the size's own.
func (s *Set) findNextBatchAround(size facts.Size) int {
	swept := s.findSwept(proto.Domain{SeqLen: facts.From(size.SeqLen), Batch: facts.From(size.Batch)}, false)
	if swept == nil {
		return size.Batch
	}
	for _, row := range lists.Group(s.recorded(), func(f *facts.Fact) int { return f.Batch }) {
		isBetween := size.Batch <= row[0].Batch && row[0].Batch < swept.Batch
		isAround := row[0].SeqLen <= size.SeqLen && size.SeqLen <= row[len(row)-1].SeqLen
		if isBetween && isAround {
			return row[0].Batch
		}
	}
	return swept.Batch
}

// listRow returns the recorded cells of one batch size, the shortest first.
func (s *Set) listRow(batch int) []*facts.Fact {
	return lists.Keep(s.recorded(), func(f *facts.Fact) bool { return f.Batch == batch })
}

// keepHighRuns leaves out the runs of a row that may be low ones. The two at its ends stay: they have a neighbour on
// only one side, and so are never seen to swing.
func keepHighRuns(row []*facts.Fact, swings []jumps.Swing) []*facts.Fact {
	return lists.Keep(row, func(f *facts.Fact) bool {
		isAtEnd := f == row[0] || f == row[len(row)-1]
		return isAtEnd || slices.ContainsFunc(swings, func(swing jumps.Swing) bool { return swing.Size == f.Size })
	})
}

// interpolate returns what the runs of a row suggest for a length, or 0 if it does not lie between two.
func (s *Set) interpolate(row []*facts.Fact, length int) proto.Bytes {
	next := slices.IndexFunc(row, func(f *facts.Fact) bool { return f.SeqLen >= length })
	if next < 1 {
		return 0
	}
	return grid{Set: s, allocatorNeedOf: s.recordedNeed}.interpolateLengths(row[next-1], row[next], length)
}

// recordedNeed returns what the allocator of a recorded cell needs, even if the cell has no result yet.
func (s *Set) recordedNeed(f *facts.Fact) proto.Bytes { return max(s.allocatorNeed(f), tensorsOf(f)) }

// findNextLargerNeed returns the lowest need among the runs that are at least as long and as large as a size, or 0.
// Only the next one of each batch size counts, and only on the size's own side of the known jumps. If none was
// recorded, the next larger result of a matrix takes its place.
func (s *Set) findNextLargerNeed(size facts.Size, bends jumps.Bends) (lowest proto.Bytes) {
	side := bends.SideOf(size)
	isOnSide := func(f *facts.Fact) bool { return bends.InBatch || bends.SideOf(f.Size) == side }
	larger := lists.Keep(s.recorded(), func(f *facts.Fact) bool { return size.IsAtMost(f.Size) && isOnSide(f) })
	if len(larger) == 0 {
		next := s.estimateWith(size, s.allocatorNeed, true)
		if next.Above == nil || !isOnSide(next.Above) {
			return 0
		}
		return next.Boundary
	}
	rows := lists.Group(larger, func(f *facts.Fact) int { return f.Batch })
	if len(bends.Falls) > 0 { // a larger batch may lie beyond a fall that follows the number of tokens
		rows = rows[:1]
	}
	for _, row := range rows {
		lowest = facts.Lowest(lowest, s.withOutside(s.recordedNeed(row[0])))
	}
	return lowest
}

// scaleUpBeforeFalls returns what a size may need if it lies before one of some falls, or 0. It scales up the last run
// before the fall, with the batch size and the square of the length.
func (s *Set) scaleUpBeforeFalls(size facts.Size, falls []jumps.Fall) (most proto.Bytes) {
	for _, fall := range falls {
		if !fall.MayPrecede(size) {
			continue
		}
		from := fall.Before
		fixed := min(from.Peak, int64(s.growth().Fixed))
		longer := float64(size.SeqLen) / float64(from.SeqLen)
		factor := longer * longer * float64(size.Batch) / float64(from.Batch)
		most = max(most, proto.Bytes(fixed)+proto.Bytes(factor*float64(from.Peak-fixed)))
	}
	return s.withOutside(most)
}

// listRecorded returns a cell for each size whose tensors were recorded, the smallest first. If there are very many it
// takes only the check runs, so that a question stays fast. A sweep as dense leaves little to interpolate.
func (s *Set) listRecorded() (recorded []*facts.Fact) {
	isRecorded := func(t *facts.Traits) bool { return t.IsRecorded && s.known.MatchesTorch(t) }
	for f := range s.known.Cells.Select(facts.Filter{Domain: facts.Everywhere(), Test: isRecorded}) {
		if len(recorded) == mostReadForBends {
			recorded = s.checks()
			break
		}
		recorded = append(recorded, f)
	}
	recorded = lists.Keep(recorded, func(f *facts.Fact) bool { return tensorsOf(f) > 0 })
	slices.SortStableFunc(recorded, func(a, b *facts.Fact) int { return a.Compare(b.Size) })
	return slices.CompactFunc(recorded, func(a, b *facts.Fact) bool { return a.Size == b.Size })
}

// tensorsOf returns their peak in a cell's recording, or 0.
func tensorsOf(f *facts.Fact) proto.Bytes {
	if f.Recording == nil || f.Recording.PeakAllocated == nil {
		return 0
	}
	return *f.Recording.PeakAllocated
}
