package models

import (
	"cmp"
	"math"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Estimate is an amount that a size's tensors do not exceed, from the swept cells around it or from a larger one. It
// says nothing about fragmentation, which can make a smaller size need more than a larger one.
type Estimate struct {
	Boundary proto.Bytes
	// Above is the larger cell that it rests on. It is nil if none is at least as long and as large.
	Above *facts.Fact
}

// Estimate interpolates between the swept cells. Batch size 1 says nothing about other batch sizes.
//
// Cells with an upper bound can lower what the exact ones give. They raise it only by what they are known to need.
func (s *Set) Estimate(size facts.Size) Estimate {
	return s.estimateWith(size, s.allocatorNeed, !s.jumps().IsZero())
}

// NoiseIn returns the part of an estimate that comes from the cells' repeated recordings.
func (s *Set) NoiseIn(size facts.Size, e Estimate) proto.Bytes {
	return max(0, e.Boundary-s.estimateWith(size, s.resultNeed, !s.jumps().IsZero()).Boundary)
}

// estimateWith reads what each cell's allocator needs with a function.
func (s *Set) estimateWith(size facts.Size, needOf func(*facts.Fact) proto.Bytes, isStepped bool) Estimate {
	atMost := func(f *facts.Fact) proto.Bytes { return max(needOf(f), s.inAllocator(f, f.Boundary())) }
	most := grid{s, atMost, isStepped}.interpolate(size)
	if !s.known.Measured.Summary().HasBounds {
		return most
	}
	ifExact := func(f *facts.Fact) proto.Bytes {
		if f.IsBound() {
			return 0
		}
		return needOf(f)
	}
	exact := grid{s, ifExact, isStepped}.interpolate(size)
	exact.Boundary = max(exact.Boundary, grid{s, needOf, isStepped}.interpolate(size).Boundary)
	if exact.Above == nil || most.Boundary < exact.Boundary {
		return most
	}
	return exact
}

// KindOfEstimate returns how uncertain the job's fragmentation is at a size that cannot be replayed.
func (s *Set) KindOfEstimate(size facts.Size) sizing.Kind {
	isSmoothJob := s.traits().SmoothWithoutChunks && s.known.Group.ChunkSize == 0 && size.Batch == 1
	switch {
	case s.Settings.GCThreshold == 0 && (s.Settings.Expandable || isSmoothJob):
		return sizing.Approximate
	case s.isOutdone():
		return sizing.Sparse
	}
	return sizing.Estimated
}

// grid is one way to read the swept cells. It leaves out those whose allocator needs 0.
type grid struct {
	*Set
	allocatorNeedOf func(*facts.Fact) proto.Bytes
	// takesLarger gives a size what the larger of its neighbours needs.
	takesLarger bool
}

func (g grid) needOf(f *facts.Fact) proto.Bytes { return g.withOutside(g.allocatorNeedOf(f)) }

func (g grid) interpolate(size facts.Size) (lowest Estimate) {
	var below proto.Bytes
	var belowBatch int
	nextRow := func(after int) *facts.Fact {
		return g.find(proto.Domain{SeqLen: facts.From(size.SeqLen), Batch: facts.From(after + 1)}, false)
	}
	for row := nextRow(0); row != nil; row = nextRow(row.Batch) {
		bytes := g.needOf(row)
		shorter := g.find(proto.Domain{SeqLen: proto.Range{1, size.SeqLen}, Batch: facts.Only(row.Batch)}, true)
		if shorter != nil {
			bytes = g.interpolateLengths(shorter, row, size.SeqLen)
		}
		switch {
		case row.Batch == size.Batch && shorter != nil:
			return Estimate{bytes, row}
		case row.Batch >= size.Batch:
			if below > 0 && below < bytes && !g.takesLarger {
				part := float64(size.Batch-belowBatch) / float64(row.Batch-belowBatch)
				bytes = below + proto.Bytes(math.Ceil(part*float64(bytes-below)))
			}
			if lowest.Above == nil || bytes < lowest.Boundary {
				lowest = Estimate{bytes, row}
			}
		case row.Batch > 1:
			below = bytes
			belowBatch = row.Batch
		}
	}
	return lowest
}

// interpolateLengths interpolates between two cells of one batch size. Memory is a sum of powers of the length.
// Divided by any whole power it is convex, so every such chord lies above it, and the lowest chord is taken. Where it
// jumps, no chord does.
func (g grid) interpolateLengths(shorter, longer *facts.Fact, seqLen int) proto.Bytes {
	a := g.needOf(shorter)
	b := g.needOf(longer)
	fixed := g.growth().Fixed
	if shorter.SeqLen == longer.SeqLen || g.takesLarger {
		return max(a, b)
	}
	if g.known.LimitsProcess() {
		fixed += g.known.Summary.Outside.Least
	}
	part := float64(seqLen-shorter.SeqLen) / float64(longer.SeqLen-shorter.SeqLen)
	lowest := math.Inf(1)
	for power := range 3 {
		scaled := func(need proto.Bytes, f *facts.Fact) float64 {
			return float64(need-fixed) * math.Pow(float64(seqLen)/float64(f.SeqLen), float64(power))
		}
		lowest = min(lowest, (1-part)*scaled(a, shorter)+part*scaled(b, longer))
	}
	return max(fixed+proto.Bytes(lowest), min(a, b))
}

// findSwept returns the first or last cell of a matrix in a domain, or nil. It passes over other versions of torch,
// unless the job's version has no cell.
func (s *Set) findSwept(d proto.Domain, last bool) *facts.Fact {
	return grid{Set: s, allocatorNeedOf: (*facts.Fact).Boundary}.find(d, last)
}

func (g grid) find(d proto.Domain, last bool) *facts.Fact {
	isSwept := func(t *facts.Traits) bool { return t.IsSwept && g.known.MatchesTorch(t) }
	for f := range g.known.Measured.Select(facts.Filter{Domain: d, Test: isSwept, Backward: last}) {
		if g.allocatorNeedOf(f) > 0 {
			return f
		}
	}
	return nil
}

// resultNeed returns the least that a cell's result shows its allocator to need. A bisection can end below a fail
// band that a replay knows, so a higher prediction counts too.
func (s *Set) resultNeed(f *facts.Fact) proto.Bytes {
	need := f.LeastNeed()
	if f.Prediction != nil && !f.IsCoarse() {
		need = max(need, f.Prediction.Boundary.Boundary)
	}
	return s.inAllocator(f, need)
}

// allocatorNeed is resultNeed with the cell's repeated recordings.
func (s *Set) allocatorNeed(f *facts.Fact) proto.Bytes {
	excess := f.RecordingExcess()
	if excess == 0 {
		return s.resultNeed(f)
	}
	return max(s.resultNeed(f), s.inAllocator(f, f.Boundary()+excess))
}

// allocatorNeedAtMost is allocatorNeed with an upper bound taken for the boundary.
func (s *Set) allocatorNeedAtMost(f *facts.Fact) proto.Bytes {
	return max(s.allocatorNeed(f), s.inAllocator(f, f.Boundary()))
}

// inAllocator returns the allocator's part of an amount under a cell's kind of quota.
func (s *Set) inAllocator(f *facts.Fact, need proto.Bytes) proto.Bytes {
	if f.IsWholeProcess() && need > 0 {
		return max(proto.DefaultStep, need-cmp.Or(f.Outside(), s.known.Summary.Outside).Least)
	}
	return need
}

// needOf returns what a cell is known to need under the job's kind of quota, or 0.
func (s *Set) needOf(f *facts.Fact) proto.Bytes { return s.withOutside(s.allocatorNeed(f)) }

// withOutside adds the most that any of the job's cells held outside the allocator, if its quota counts that.
func (s *Set) withOutside(need proto.Bytes) proto.Bytes {
	return s.known.UnderQuotaKind(need, s.known.Summary.Outside)
}

// EstimateShare returns the share by which estimates are raised. It is the most by which a check run needed more
// than the swept cells suggest, among those for which the usual margins were not enough. Where the estimates have
// outdone a memory model, and so have a smaller allowance, every check run counts.
func (s *Set) EstimateShare() float64 { return s.estimateShare() }

func (s *Set) findEstimateShare() (share float64) {
	for _, f := range s.checks() {
		estimate := s.Estimate(f.Size)
		if f.IsTooLarge() || estimate.Above == nil {
			continue
		}
		e := sizing.Evidence{Boundary: estimate.Boundary, Kind: s.KindOfEstimate(f.Size), Fixed: s.growth().Fixed}
		need := s.needOf(f)
		if f.Check.HasMissed || s.isOutdone() || need > sizing.Size(e, cards.Card{}).Cap {
			share = max(share, s.findRatio(need, estimate.Boundary)-1)
		}
	}
	return share
}

// findRatio compares the allocator's parts of two amounts under the job's kind of quota. A share raises only that part.
func (s *Set) findRatio(need, expected proto.Bytes) float64 {
	if s.known.LimitsProcess() {
		need -= s.known.Summary.Outside.Most
		expected = max(proto.DefaultStep, expected-s.known.Summary.Outside.Most)
	}
	return float64(need) / float64(expected)
}
