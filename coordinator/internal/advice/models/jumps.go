package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// Jumps returns those of the job.
func (s *Set) Jumps() jumps.Map { return s.jumps() }

// CanReadJumps reports whether the memory model that knows the job's jumps can be loaded, or there is none.
func (s *Set) CanReadJumps() bool {
	return !slices.ContainsFunc(s.candidates(), func(c candidate) bool {
		if !c.program.Usable() || c.program.Jumps.Count() == 0 {
			return false
		}
		_, err := c.Load()
		return err != nil
	})
}

// IsInGap reports whether a size may be on either side of a jump that has not been located there.
func (s *Set) IsInGap(size facts.Size) bool {
	m := s.jumps()
	return m.Span().Contains(size.SeqLen, size.Batch) && m.IsInGap(size)
}

// Vouch returns the sizes that a job's runs vouch for. Where its memory jumps, what holds on one side says nothing of
// the other, so it leaves out the sizes that may be on an unchecked side. checks are those of Knowledge.Checks.
func Vouch(known *facts.Knowledge, checks []*facts.Fact) facts.Vouched {
	vouched := known.Vouched()
	m := known.Jumps()
	if m.IsZero() {
		return vouched
	}
	vouched.Range = vouched.Range.Within(m.Span())
	vouched.Range = vouched.Range.Without(listAboveChecks(m, known, checks)...)
	unchecked := ListUncheckedSides(m, known, checks)
	for _, r := range m.Regions() {
		mayBeOn := func(side int) bool { return r.First <= side && side <= r.Last }
		if !slices.ContainsFunc(unchecked, mayBeOn) && m.IsPaddingConfirmed() {
			continue
		}
		doubted := formulaset.Sizes{r.Domain}
		if r.First == r.Last && m.IsPaddingConfirmed() {
			doubted = doubted.Without(listCheckedStretches(m.Sides[r.First], checks)...)
		}
		vouched.Range = vouched.Range.Without(doubted...)
	}
	return vouched
}

// listAboveChecks returns the lengths above all check runs, if a step could lie there. Check runs usually vouch for
// somewhat longer inputs too. But a job that has one jump may have more, and noise can hide them from the model.
func listAboveChecks(m jumps.Map, known *facts.Knowledge, checks []*facts.Fact) formulaset.Sizes {
	if m.IsZero() || known.Noise() == 0 {
		return nil
	}
	lengths := lists.Map(lists.Keep(checks, isTest), func(f *facts.Fact) int { return f.SeqLen })
	if len(lengths) == 0 { // its sides are then unchecked anyway
		return nil
	}
	if !m.Padding.IsZero() || acceptsOnlyMultiples(m, checks) {
		return nil
	}

	// A check run is often just below a swept length, and no step can hide between those two.
	above := slices.Max(lengths) + 1
	for hasRecordedLength(m, above) {
		above++
	}
	return formulaset.Sizes{{SeqLen: facts.From(above), Batch: facts.From(1)}}
}

func hasRecordedLength(m jumps.Map, length int) bool {
	return slices.ContainsFunc(m.Recorded(), func(s facts.Size) bool { return s.SeqLen == length })
}

// ListZonesAboveChecks returns the zone in which one check run vouches for all of some sizes that lie above the others.
// It has the longest of their lengths without a recording. There is none unless listAboveChecks doubts some of them.
func (s *Set) ListZonesAboveChecks(sizes formulaset.Sizes) []checkruns.Zone {
	m := s.jumps()
	doubted := sizes.Without(sizes.Without(listAboveChecks(m, s.known, s.checks())...)...)
	if len(doubted) == 0 {
		return nil
	}

	length := doubted.Span().SeqLen[1]
	for hasRecordedLength(m, length) {
		length--
	}
	longest := doubted.Within(proto.Domain{SeqLen: proto.Range{length, length}, Batch: facts.From(1)})
	return []checkruns.Zone{{Sizes: longest, Why: "at the long end"}}
}

// listCheckedStretches returns the parts of a side that would count as checked if they were all of it. Each lies
// between two round lengths, and so hides no step. So a sweep that widens a side takes no trust from an earlier one.
func listCheckedStretches(recorded []facts.Size, checks []*facts.Fact) (stretches formulaset.Sizes) {
	stretchOf := func(s facts.Size) int { return (s.SeqLen - 1) / jumps.SmallestStep }
	for _, ran := range lists.Group(recorded, stretchOf) {
		hasPassed := func(f *facts.Fact) bool { return isTest(f) && !hasMissed(f) && slices.Contains(ran, f.Size) }
		lengths := lists.Distinct(ran, func(s facts.Size) int { return s.SeqLen })
		if len(lengths) >= jumps.FewestLengths && slices.ContainsFunc(checks, hasPassed) {
			stretches = append(stretches, formulaset.Between(ran)...)
		}
	}
	return stretches
}

// ListUncheckedSides returns the sides that lack a check run of their own. That run must have passed, and the side must
// have run at the right lengths to show a further jump. A side between located jumps needs none if all its sizes have
// run.
func ListUncheckedSides(m jumps.Map, known *facts.Knowledge, checks []*facts.Fact) (unchecked []int) {
	swept := known.Measured.Summary().Domain
	regions := m.Regions()
	for side, recorded := range m.Sides {
		sizes := SizesOfSide(regions, side)
		var passed []facts.Size
		for _, f := range checks {
			if isTest(f) && !hasMissed(f) && sizes.Contains(f.SeqLen, f.Batch) {
				passed = append(passed, f.Size)
			}
		}
		lengths := lists.Distinct(slices.Concat(recorded, passed), func(s facts.Size) int { return s.SeqLen })
		hasKnownStart := side == 0 || m.IsLocated(side-1)
		hasKnownEnd := side == m.Count() || m.IsLocated(side)
		isEnclosed := hasKnownStart && hasKnownEnd
		hasNoOtherLength := isEnclosed && lengths[len(lengths)-1]-lengths[0] < len(lengths)
		isChecked := len(passed) > 0 && (len(lengths) >= jumps.FewestLengths || hasNoOtherLength)
		ran := slices.Concat(recorded, passed)
		isChecked = isChecked && !mayHideStep(m, sizes, swept, ran, checks)
		needsNone := isEnclosed && len(lists.Keep(sizes, known.Vouched().HasAllRun)) == len(sizes)
		if !isChecked && !needsNone {
			unchecked = append(unchecked, side)
		}
	}
	return unchecked
}

// keepSweptLengths returns the lengths that a side has among the swept sizes, at all of its batch sizes. A run at any
// of those shows a step, even if only another matrix has that batch size.
func keepSweptLengths(side formulaset.Sizes, swept proto.Domain) formulaset.Sizes {
	inside := side.Within(swept)
	if len(inside) == 0 {
		return nil
	}
	return side.Within(proto.Domain{SeqLen: inside.Span().SeqLen, Batch: facts.From(1)})
}

// mayHideStep reports whether a side has a round length among the swept ones, and has not yet run just after any of its
// round lengths, swept or not. Where the side begins after one, a run shows only the known jump. None is asked of a job
// whose padding is known, or that accepts only the multiples of some length.
func mayHideStep(m jumps.Map, side formulaset.Sizes, swept proto.Domain, ran []facts.Size, checks []*facts.Fact) bool {
	inSweep := keepSweptLengths(side, swept)
	if len(inSweep) == 0 || !m.Padding.IsZero() || acceptsOnlyMultiples(m, checks) {
		return false
	}

	isAfterRound := func(s facts.Size) bool {
		return s.SeqLen%jumps.SmallestStep == 1 && side.Contains(s.SeqLen-1, s.Batch)
	}
	return jumps.FindRoundest(inSweep.Span().SeqLen, jumps.SmallestStep) > 0 && !slices.ContainsFunc(ran, isAfterRound)
}

// acceptsOnlyMultiples reports whether a check run has crashed at a length that lacks a factor of all that have run.
// Any other crash says nothing of the lengths that the job accepts.
func acceptsOnlyMultiples(m jumps.Map, checks []*facts.Fact) bool {
	ran := m.Recorded()
	for _, f := range lists.Keep(checks, isTest) {
		ran = append(ran, f.Size)
	}
	factor := checkruns.FindCommonFactor(ran)
	wasRejected := func(f *facts.Fact) bool { return !isTest(f) && f.SeqLen%factor != 0 }
	return slices.ContainsFunc(checks, wasRejected)
}

// SizesOfSide returns those that can be on no other.
func SizesOfSide(regions []jumps.Region, side int) (sizes formulaset.Sizes) {
	for _, r := range regions {
		if r.First == side && r.Last == side {
			sizes = append(sizes, r.Domain)
		}
	}
	return sizes
}

// findExploring returns the check runs that were ordered before it was known which side of the jumps they are on. Their
// caps were too low or too high because of a jump, which says nothing against the model that their side has now.
func (s *Set) findExploring() map[*facts.Fact]bool {
	m := s.jumps()
	if m.IsZero() || !m.IsPaddingConfirmed() {
		return nil
	}
	// A size is known from the earliest check run that has recorded it, or from the start if it was swept.
	recordedBy := map[facts.Size]*facts.Fact{}
	for _, size := range m.Recorded() {
		cells := s.known.Cells.At(size)
		recorded := lists.Keep(cells, func(f *facts.Fact) bool { return f.Recording != nil })
		isSwept := slices.ContainsFunc(recorded, func(f *facts.Fact) bool { return f.Check == nil })
		if len(recorded) > 0 && !isSwept {
			recordedBy[size] = slices.MinFunc(recorded, s.known.CompareRounds)
		}
	}
	exploring := map[*facts.Fact]bool{}
	for _, round := range splitRounds(s.checks()) {
		known := lists.Keep(m.Recorded(), func(size facts.Size) bool {
			return recordedBy[size] == nil || s.known.CompareRounds(recordedBy[size], round[0]) < 0
		})
		for _, f := range round {
			exploring[f] = !m.IsFairTest(f.Size, known)
		}
	}
	return exploring
}

// listFairChecks returns the check runs that judge the memory model outside the gaps of its jumps.
func (s *Set) listFairChecks() []*facts.Fact {
	if len(s.exploring()) == 0 {
		return s.checks()
	}
	return lists.Keep(s.checks(), func(f *facts.Fact) bool { return !s.exploring()[f] })
}
