package checkruns

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// People sweep round sizes. Those lie at the ends of a padding's steps, where all runs are on one line, and they all
// have the same divisors. So the first check runs go where a step would show: to the roundest value of each axis and
// the one after it. What depends on the divisors shows best in the longest input, so the length before that runs too.

// widestStretch is the largest ratio of two lengths with no run between them that a job with jumps may keep.
const widestStretch = 1.5

// pickAtSteps returns up to most runs for the whole job. A jump between the runs at a batch step hides that step. So
// once the last jump is located, each of its two sides gets such runs of its own.
func (c *chooser) pickAtSteps(most int) (picks []Pick) {
	whole := formulaset.Sizes{c.span()}
	sizes := slices.Concat(c.listAtLengthStep(whole), c.listAtBatchStep(whole))
	if last := c.Jumps.Count() - 1; last >= 0 && c.Jumps.IsLocated(last) {
		for _, side := range c.Jumps.Ranges[max(0, len(c.Jumps.Ranges)-2):] {
			sizes = append(sizes, c.listAtBatchStep(side.Within(c.span()))...)
		}
	}
	for _, s := range sizes {
		if _, usable := c.acceptExactly(s); usable && len(picks) < most {
			picks = append(picks, Pick{s, "where a step would show"})
			c.known = append(c.known, s)
		}
	}
	return picks
}

// span returns the smallest domain that holds the swept sizes.
func (c *chooser) span() proto.Domain {
	return proto.Domain{SeqLen: proto.Range{c.low.SeqLen, c.high.SeqLen}, Batch: proto.Range{c.low.Batch, c.high.Batch}}
}

// listAtLengthStep returns the roundest length of some sizes, the one after it and the one before the longest, unless
// they have run.
func (c *chooser) listAtLengthStep(sizes formulaset.Sizes) []Size {
	round := findRoundestLength(sizes)
	if round == 0 {
		return nil
	}
	beforeLongest := sizes.Span().SeqLen[1] - 1
	return slices.Concat(c.listUnrun(sizes, round+1), c.listUnrun(sizes, round), c.listUnrun(sizes, beforeLongest))
}

// listAtFurtherStep returns the length after the roundest of a side, at a batch size where both are on that side,
// unless that has run. A job with one jump may have more, unless its padding is known.
func (c *chooser) listAtFurtherStep(side formulaset.Sizes) []Size {
	side = side.Within(c.span())
	round := findRoundestLength(side)
	if round == 0 || !c.Jumps.Padding.IsZero() {
		return nil
	}
	atRound := side.Within(proto.Domain{SeqLen: proto.Range{round, round}, Batch: side.Span().Batch})
	if len(atRound) == 0 {
		return nil
	}
	return c.listUnrun(side.Within(proto.Domain{SeqLen: side.Span().SeqLen, Batch: atRound.Span().Batch}), round+1)
}

// listInWideStretches returns a size in the middle of each wide stretch between the runs of a side. A curve through the
// runs at its ends can bend enough to hide a further step.
func (c *chooser) listInWideStretches(side formulaset.Sizes) (found []Size) {
	if !c.MayHaveSteps || !c.Jumps.Padding.IsZero() {
		return nil
	}
	onSide := lists.Keep(c.known, func(s Size) bool { return side.Contains(s.SeqLen, s.Batch) })
	lengths := lists.Distinct(onSide, func(s Size) int { return s.SeqLen })
	for i := 1; i < len(lengths); i++ {
		if ratio(lengths[i], lengths[i-1]) > widestStretch {
			middle := (lengths[i-1] + lengths[i]) / 2
			found = append(found, c.listUnrun(side, middle-middle%c.stride)...)
		}
	}
	return found
}

func findRoundestLength(sizes formulaset.Sizes) int {
	if len(sizes) == 0 {
		return 0
	}
	return jumps.FindRoundest(sizes.Span().SeqLen, jumps.SmallestStep)
}

// listUnrun returns the smallest of some sizes that has a length, or none if one with that length has run.
func (c *chooser) listUnrun(sizes formulaset.Sizes, length int) []Size {
	column := sizes.Within(proto.Domain{SeqLen: proto.Range{length, length}, Batch: sizes.Span().Batch})
	isInColumn := func(s Size) bool { return column.Contains(s.SeqLen, s.Batch) }
	if len(column) == 0 || slices.ContainsFunc(c.known, isInColumn) {
		return nil
	}
	return []Size{{SeqLen: length, Batch: column.Span().Batch[0]}}
}

// listAtBatchStep returns the batch size after the roundest of some sizes, at the longest swept length that has one. It
// adds what is missing for a line through a run on either side. A batch of one takes another path, and
// does not count.
func (c *chooser) listAtBatchStep(sizes formulaset.Sizes) []Size {
	const smallestStep = 2
	for _, length := range slices.Backward(lists.Distinct(c.Swept, func(s Size) int { return s.SeqLen })) {
		column := sizes.Within(proto.Domain{SeqLen: proto.Range{length, length}, Batch: proto.Range{2, c.high.Batch}})
		if len(column) == 0 {
			continue
		}
		batches := column.Span().Batch
		round := jumps.FindRoundest(proto.Range{batches[0], batches[1] - 1}, smallestStep)
		if round == 0 {
			continue
		}
		hasRun := func(from, to int) bool {
			isAmong := func(s Size) bool { return s.SeqLen == length && from <= s.Batch && s.Batch <= to }
			return slices.ContainsFunc(c.known, isAmong)
		}
		found := []Size{{SeqLen: length, Batch: round + 1}}
		if !hasRun(batches[0], round) {
			found = append(found, Size{SeqLen: length, Batch: round})
		}
		if !hasRun(round+2, batches[1]) {
			found = append(found, Size{SeqLen: length, Batch: batches[1]})
		}
		return found
	}
	return nil
}
