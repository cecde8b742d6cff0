package checkruns

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostUnswept is how many batch sizes a jump is searched for at, besides those that were swept.
	mostUnswept = 32
	// A power of two is still round if it is multiplied by a number below roundBelow.
	roundBelow = 8
)

// Jumps is what is known of a job's jumps.
type Jumps struct {
	jumps.Map
	// Ranges has the sizes of each side that is tested, and Unchecked those of each that still needs a run of its own.
	Ranges, Unchecked []formulaset.Sizes
	// Elsewhere are the sizes that have located the job's jumps on other GPUs, or under another driver or torch.
	Elsewhere []Size
	// Earlier are those that have located them here, even if their runs no longer count.
	Earlier []Size
}

// pickForJumps returns up to most runs that locate jumps and check their sides. The search goes first, because its runs
// check the sides too, but it leaves a run for each side.
func (c *chooser) pickForJumps(most int) (picks []Pick) {
	add := func(limit int, why string, sizes ...Size) {
		for _, s := range sizes {
			if s, usable := c.acceptExactly(s); usable && len(picks) < limit {
				picks = append(picks, Pick{s, why})
				c.known = append(c.known, s)
			}
		}
	}
	search := func(limit int) {
		for _, s := range c.listSearches(limit - len(picks)) {
			add(limit, "in search of a jump", s)
		}
	}
	add(most, "beside a jump that was found earlier", c.Jumps.Earlier...)
	if len(c.Runs) == 0 {
		add(most-len(c.Jumps.Unchecked), "beside a jump that was found elsewhere", c.Jumps.Elsewhere...)
	}
	add(most, "beside a step of the padded length", c.listStepTest()...)
	if len(picks) == 0 {
		for _, sizes := range c.Jumps.Ranges {
			add(most-len(c.Jumps.Unchecked), "far from the other runs of its side", c.listInWideStretches(sizes)...)
		}
		search(most - len(c.Jumps.Unchecked))
	}
	if len(picks) > 0 {
		return picks
	}
	for _, sizes := range c.Jumps.Unchecked {
		if s, found := c.pickOnSide(sizes); found {
			add(most, "on a side of a jump that has had no test", s)
		}
	}
	for _, sizes := range c.Jumps.Ranges {
		add(most, "where a further step would show", c.listAtFurtherStep(sizes)...)
	}
	if len(picks) == 0 {
		search(most)
	}
	return picks
}

// pickOnSide prefers a length that has not run at any batch size, because a side needs several.
func (c *chooser) pickOnSide(sizes formulaset.Sizes) (Size, bool) {
	for _, s := range c.listAtFurtherStep(sizes) {
		if _, usable := c.acceptExactly(s); usable {
			return s, true
		}
	}
	fresh := sizes
	for _, s := range c.known {
		if sizes.Contains(s.SeqLen, s.Batch) {
			fresh = fresh.Without(proto.Domain{SeqLen: proto.Range{s.SeqLen, s.SeqLen}, Batch: sizes.Span().Batch})
		}
	}
	if len(fresh) == 0 {
		fresh = sizes
	}
	return c.pickIn(Zone{Sizes: fresh})
}

// acceptExactly is accept for a size that is of no use once it is rounded.
func (c *chooser) acceptExactly(s Size) (Size, bool) {
	accepted, usable := c.accept(s)
	return s, usable && accepted == s
}

// listStepTest returns the runs that are still needed on both sides of one step of the padding. That confirms them all.
func (c *chooser) listStepTest() []Size {
	m := c.Jumps.Map
	if m.IsPaddingConfirmed() {
		return nil
	}
	for _, end := range m.Padding.ListTestSteps(proto.Range{c.low.SeqLen, c.high.SeqLen}) {
		pair := []Size{{SeqLen: end, Batch: c.low.Batch}, {SeqLen: end + 1, Batch: c.low.Batch}}
		pair = lists.Keep(pair, func(s Size) bool { return !slices.Contains(m.Recorded(), s) })
		if !slices.ContainsFunc(pair, func(s Size) bool { return !c.Usable(s) }) {
			return pair
		}
	}
	return nil
}

// search is the next run for one jump.
type search struct {
	Size
	// turn is the place of its batch size among those that are searched, and width the ratio of its gap's ends.
	turn  int
	width float64
}

// listSearches returns the next run for each jump, if so many runs are left. Those that help most come first.
func (c *chooser) listSearches(left int) []Size {
	var searches []search
	batches := c.listSearchedBatches(left > fewestFair)
	for jump := range c.Jumps.Count() {
		for turn, batch := range batches {
			gap := c.Jumps.GapAt(jump, batch)
			if s, found := c.pickInGap(jump, batch, gap); found {
				searches = append(searches, search{s, turn, float64(gap.Above) / float64(max(1, gap.Below))})
				break
			}
		}
	}
	slices.SortStableFunc(searches, func(a, b search) int {
		return cmp.Or(a.turn-b.turn, cmp.Compare(b.width, a.width))
	})
	return lists.Map(searches, func(s search) Size { return s.Size })
}

// listSearchedBatches begins with the smallest and the largest batch size. If a jump is at the same length in both, it
// is there in all. Of those that were not swept, the roundest come first.
func (c *chooser) listSearchedBatches(withUnswept bool) []int {
	batches := lists.AddNew(nil, c.low.Batch, c.high.Batch)
	batches = lists.AddNew(batches, lists.Distinct(c.Swept, func(s Size) int { return s.Batch })...)
	if !withUnswept {
		return batches
	}
	most := len(batches) + mostUnswept
	for unit := 1 << bits.Len(uint(c.high.Batch)); unit > 0; unit /= 2 {
		for batch := (c.low.Batch/unit + 1) * unit; batch < c.high.Batch && len(batches) < most; batch += unit {
			batches = lists.AddNew(batches, batch)
		}
	}
	return batches
}

func isPowerOfTwo(n int) bool { return bits.OnesCount(uint(n)) == 1 }

// pickInGap returns the size that is likeliest to narrow a jump's gap at a batch size.
func (c *chooser) pickInGap(jump, batch int, gap jumps.Gap) (Size, bool) {
	// If a run in the gap has not narrowed it, the memory model is not being rebuilt, and further runs cannot help.
	isInGap := func(r Run) bool {
		hasFinished := !r.Rejected && !r.Misfit
		return hasFinished && r.Batch == batch && gap.Contains(r.SeqLen)
	}
	if gap.IsClosed() || slices.ContainsFunc(c.Runs, isInGap) {
		return Size{}, false
	}
	likely := c.guessGap(jump, batch, gap)
	var lengths []int
	// The jump may lie outside the swept lengths at this batch size, which a single run shows.
	if likely.Below < c.low.SeqLen {
		lengths = append(lengths, c.low.SeqLen)
	}
	if likely.Above > c.high.SeqLen {
		lengths = append(lengths, c.high.SeqLen)
	}
	lengths = slices.Concat(lengths, listCandidates(likely, c.stride), []int{likely.Below, likely.Above})
	for _, length := range slices.Concat(lengths, listCandidates(gap, c.stride)) {
		if s, usable := c.acceptExactly(Size{SeqLen: length, Batch: batch}); usable && gap.Contains(length) {
			return s, true
		}
	}
	return Size{}, false
}

// guessGap returns the part of a gap in which the other batch sizes suggest the jump: at the same length if they allow
// that, or else at as many tokens.
func (c *chooser) guessGap(jump, batch int, gap jumps.Gap) jumps.Gap {
	lower := slices.Concat(c.Jumps.Sides[:jump+1]...)
	upper := slices.Concat(c.Jumps.Sides[jump+1:]...)
	for _, lengthOf := range []func(Size) float64{
		func(s Size) float64 { return float64(s.SeqLen) },
		func(s Size) float64 { return float64(s.SeqLen*s.Batch) / float64(batch) },
	} {
		below := slices.Max(lists.Map(lower, lengthOf))
		above := slices.Min(lists.Map(upper, lengthOf))
		if below < above {
			return jumps.Gap{
				Below: min(max(gap.Below, int(below)), gap.Above-1),
				Above: max(min(gap.Above, int(math.Ceil(above))), gap.Below+1),
			}
		}
	}
	return gap
}

// listCandidates returns the lengths to try in a gap, the best first. Jobs mostly switch at a round length, and above
// all at a power of two. Once that has run, its neighbour settles the matter. The rest is a binary search.
func listCandidates(gap jumps.Gap, stride int) []int {
	middle := (gap.Below + gap.Above) / 2
	round := lists.Keep(listRound(gap.Above), gap.Contains)
	slices.SortStableFunc(round, func(a, b int) int { return max(a-middle, middle-a) - max(b-middle, middle-b) })
	besideEnds := func(isRound func(int) bool) (lengths []int) {
		if isRound(gap.Below) {
			lengths = append(lengths, gap.Below+stride)
		}
		if isRound(gap.Above) {
			lengths = append(lengths, gap.Above-stride)
		}
		return lengths
	}
	isRound := func(length int) bool { return slices.Contains(listRound(length), length) }
	lengths := slices.Concat(besideEnds(isPowerOfTwo), lists.Keep(round, isPowerOfTwo), round, besideEnds(isRound))
	// The middle may not be usable, because the larger side's model does not fit the card there. And in a dense sweep
	// it may be a cell that is only predicted, so the length after it is tried too.
	for distance := middle - gap.Below; distance > 0; distance /= 2 {
		length := (gap.Below + distance) / stride * stride
		lengths = append(lengths, length, length+stride)
	}
	return lists.Keep(lengths, gap.Contains)
}

// listRound returns the round lengths up to some longest.
func listRound(longest int) (lengths []int) {
	for unit := 8; unit <= longest; unit *= 2 {
		for factor := 1; factor < roundBelow; factor += 2 {
			lengths = append(lengths, factor*unit)
		}
	}
	for unit := 100; unit <= 2*longest; unit *= 10 {
		for factor := 1; factor < 10; factor++ {
			lengths = append(lengths, factor*unit)
		}
		lengths = append(lengths, unit/2, unit*3/2, unit*5/2)
	}
	return lengths
}
