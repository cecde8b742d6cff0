package models

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// A job whose need rises with its size needs little more than its next larger run did. That need is a size's ceiling.
// A prediction far above the ceiling is either a spike or a fault of the memory model, and a check run tells which:
//
//   - If the run needs far more than a larger one, the job's need does not rise steadily. It then has no ceilings.
//   - Otherwise the run has refuted the model. One with formulas learns from the recording. One that only scales
//     recordings does not, so it then counts as an estimate, and no size gets more from it than from its ceiling.
//
// For example, lengths 64 and 160 have needed 90 and 122 MiB, and the model gives length 112 several GiB. That length
// runs, and needs 100 MiB. Lengths up to 112 now get at most 100 MiB, those up to 160 at most 122, and each the margins
// of sizing.Sparse.

// mostSearchedStretches is in how many stretches between runs, the widest first, a model is held against the ceilings.
const mostSearchedStretches = 4

// Ceiling is the most that was needed by a run or by any smaller one.
type Ceiling struct {
	Run *facts.Fact
	// need is that of the allocator.
	need proto.Bytes
}

// listCeilings returns one for each run, the lowest first. It returns none unless the job's need rises steadily.
func (s *Set) listCeilings() []Ceiling {
	if s.traits().ExactModel || slices.ContainsFunc(s.checks(), (*facts.Fact).IsTooLarge) {
		return nil
	}
	if bends := s.modelBends(); len(bends.Falls) > 0 || len(bends.Swings) > 0 {
		return nil
	}

	var runs []*facts.Fact
	hasRun := func(t *facts.Traits) bool { return (t.IsTested || t.IsRecorded) && s.known.MatchesTorch(t) }
	for f := range s.known.Measured.Select(facts.Filter{Domain: facts.Everywhere(), Test: hasRun}) {
		// What an adaptive cell has got by with says little about smaller sizes.
		if f.State == proto.CellAdaptive || len(runs) == mostReadForBends {
			return nil
		}
		if s.allocatorNeedAtMost(f) > 0 {
			runs = append(runs, f)
		}
	}

	var ceilings []Ceiling
	for _, run := range runs {
		own := s.allocatorNeedAtMost(run)
		ceiling := Ceiling{Run: run, need: own}
		for _, smaller := range runs {
			if smaller.IsAtMost(run.Size) {
				ceiling.need = max(ceiling.need, s.allocatorNeedAtMost(smaller))
			}
		}
		if s.exceedsCapOf(ceiling.need, own) {
			return nil
		}
		ceilings = append(ceilings, ceiling)
	}
	slices.SortStableFunc(ceilings, func(a, b Ceiling) int { return cmp.Compare(a.need, b.need) })
	return ceilings
}

// capOfCeiling returns the cap that follows from a ceiling's need.
func (s *Set) capOfCeiling(need proto.Bytes) proto.Bytes {
	return sizing.Size(s.describeAs(sizing.Sparse, need), cards.Card{}).Quota + s.known.Noise()
}

// exceedsCapOf reports whether one need lies above the cap that follows from another. It spares most runs the work of
// finding that cap.
func (s *Set) exceedsCapOf(need, other proto.Bytes) bool {
	return need > other && need > s.capOfCeiling(other)
}

// findCeiling returns the lowest of some ceilings that holds for a size. None does in the gap of a jump, where the need
// may rise and fall again.
func (s *Set) findCeiling(size facts.Size, among []Ceiling) (_ Ceiling, isFound bool) {
	at := slices.IndexFunc(among, func(c Ceiling) bool { return size.IsAtMost(c.Run.Size) })
	if at < 0 || s.IsInGap(size) {
		return Ceiling{}, false
	}
	return among[at], true
}

// findFarAbove returns the highest cap that is not far above a ceiling.
func (s *Set) findFarAbove(c Ceiling) proto.Bytes {
	return proto.Bytes(outdoneBy * float64(s.capOfCeiling(c.need)))
}

// IsFarTooHigh reports whether a cap lies far above the ceiling of a size.
func (s *Set) IsFarTooHigh(size facts.Size, limit proto.Bytes) bool {
	ceiling, isFound := s.findCeiling(size, s.ceilings())
	return isFound && limit > s.findFarAbove(ceiling)
}

// IsRefuted reports whether a check run has stayed near its ceiling, although its prediction lay far above that.
func (s *Set) IsRefuted() bool { return s.isRefuted() }

func (s *Set) findIfRefuted() bool {
	return slices.ContainsFunc(s.listFairChecks(), func(check *facts.Fact) bool {
		isFromModel := isTest(check) && !check.Check.Estimated
		if !isFromModel || check.LeastNeed() == 0 || !IsLooseCap(check.Check.Cap, check.LeastNeed()) {
			return false
		}

		// A later run may have lowered the ceiling, which is no fault of the prediction.
		earlier := lists.Keep(s.ceilings(), func(c Ceiling) bool {
			return c.Run.Check == nil || s.known.CompareRounds(c.Run, check) < 0
		})
		ceiling, isFound := s.findCeiling(check.Size, earlier)
		return isFound && s.inAllocator(check, check.Check.Cap) > s.findFarAbove(ceiling)
	})
}

// FindCeiling returns the boundary that limits a size's prediction, and the larger run that it rests on. That is nil if
// nothing limits the prediction.
func (s *Set) FindCeiling(size facts.Size) (boundary proto.Bytes, run *facts.Fact) {
	if !s.isGivenUp(size) {
		return 0, nil
	}

	ceiling, _ := s.findCeiling(size, s.ceilings())
	return s.withOutside(ceiling.need), ceiling.Run
}

// isGivenUp reports whether a size's model has been refuted, and only scales recordings there. Its prediction may then
// as well be too low, and counts only as an estimate.
func (s *Set) isGivenUp(size facts.Size) bool {
	if !s.isRefuted() {
		return false
	}
	family := s.FindFamily(size)
	return family != nil && family.OnlyScales(size.SeqLen, size.Batch)
}

// stretch is the sizes between a run and the next smaller one.
type stretch struct{ from, to facts.Size }

func countTokens(size facts.Size) float64 { return float64(size.SeqLen) * float64(size.Batch) }

func (s stretch) width() float64 { return countTokens(s.to) / countTokens(s.from) }

// listStretches returns the one below each run, the widest first.
func (s *Set) listStretches() (stretches []stretch) {
	sizes := lists.Map(s.ceilings(), func(c Ceiling) facts.Size { return c.Run.Size })
	slices.SortFunc(sizes, facts.Size.Compare)
	for _, to := range slices.Compact(slices.Clone(sizes)) {
		smaller := lists.Keep(sizes, func(size facts.Size) bool { return size != to && size.IsAtMost(to) })
		if len(smaller) == 0 {
			continue
		}
		from := slices.MaxFunc(smaller, func(a, b facts.Size) int {
			return cmp.Compare(countTokens(a), countTokens(b))
		})
		stretches = append(stretches, stretch{from, to})
	}
	slices.SortStableFunc(stretches, func(a, b stretch) int { return cmp.Compare(b.width(), a.width()) })
	return stretches
}

// listProbes returns the middle of a stretch, where a run says most. Predictions rise towards the end of the stretch
// while the ceiling stays, so it also returns the middle of the upper half.
func (s stretch) listProbes() []facts.Size {
	halve := func(from facts.Size) facts.Size {
		return facts.Size{SeqLen: (from.SeqLen + s.to.SeqLen) / 2, Batch: (from.Batch + s.to.Batch + 1) / 2}
	}
	middle := halve(s.from)
	return []facts.Size{middle, halve(middle)}
}

// ListFarTooHigh returns some sizes whose predictions lie far above their ceilings, each with the sizes from there to
// the next run. There are none if the job jumps, since the search for its jumps needs the runs.
func (s *Set) ListFarTooHigh() (found []proto.Domain) {
	if s.jumps().Count() > 0 {
		return nil
	}
	stretches := s.listStretches()
	for _, between := range stretches[:min(len(stretches), mostSearchedStretches)] {
		probes := between.listProbes()
		if at := slices.IndexFunc(probes, s.predictsFarTooHigh); at >= 0 {
			lengths := proto.Range{probes[at].SeqLen, between.to.SeqLen}
			found = append(found, proto.Domain{SeqLen: lengths, Batch: facts.Only(probes[at].Batch)})
		}
	}
	return found
}

// predictsFarTooHigh replays a size only under the caps above its ceiling, which is fast.
func (s *Set) predictsFarTooHigh(size facts.Size) (isTooHigh bool) {
	ceiling, isFound := s.findCeiling(size, s.ceilings())
	if !isFound {
		return false
	}

	options := Options{Quick: true, Floor: s.withOutside(ceiling.need)}
	s.Predict(Request{Size: size, Options: options, Outside: s.known.Summary.Outside}, func(p Prediction) bool {
		limit := s.withOutside(s.findFarAbove(ceiling))
		isTooHigh = p.Refused == "" && CapAsPredicted(p.Boundary.Boundary) > limit
		return p.Refused == ""
	})
	return isTooHigh
}
