package recording

import (
	"slices"
	"sort"
)

const (
	// minSharedPatterns is the share of their operations that two steps of a real loop have in common.
	minSharedPatterns = 0.8
	// maxSortedByChance is how often random inputs may be taken for sorted ones.
	maxSortedByChance = 0.02
	// stepsAtLimit is how many steps must reach the largest size before it counts as a limit
	// of the job, such as a maximum length. Fewer often tie when lengths are padded to a multiple.
	stepsAtLimit = 5
)

// repeatsItself reports whether a loop is real. In a job with one input, a pattern may recur
// in phases that run different code on tensors of the same sizes.
func (h *history) repeatsItself(l loop) bool {
	var previous map[uint64]float64
	alike := 0
	for i := range l.steps() {
		shares, shared := map[uint64]float64{}, 0.0
		var pattern uint64
		for op := l.cuts[i]; op < l.cuts[i+1]; op++ {
			pattern = h.extendPattern(pattern, op)
			shares[pattern] += 1 / float64(l.cuts[i+1]-l.cuts[i])
		}
		for pattern, share := range shares {
			shared += min(share, previous[pattern])
		}
		if previous = shares; shared >= minSharedPatterns {
			alike++
		}
	}
	return 2*alike > l.steps()-1 || h.bringsNewSizes(l)
}

// bringsNewSizes reports whether most steps after the first allocate a tenth of their bytes
// in sizes that no earlier step had, as batches of other lengths do.
func (h *history) bringsNewSizes(l loop) bool {
	firstStep, fresh := map[int64]int{}, 0
	for step := range l.steps() {
		var all, unseen int64
		for op := l.cuts[step]; op < l.cuts[step+1]; op++ {
			size := h.size(op)
			if !h.allocates(op) {
				continue
			}
			if _, seen := firstStep[size]; !seen {
				firstStep[size] = step
			}
			if all += size; firstStep[size] == step {
				unseen += size
			}
		}
		if step > 0 && 10*unseen >= all {
			fresh++
		}
	}
	return 2*fresh > l.steps()-1
}

// areLayersOf reports whether the steps of an inner loop come in runs of equal size, about
// one run for each step of the outer loop. Layers do; the batches of an epoch do not.
func (s stepSizes) areLayersOf(outer loop) bool {
	runs := len(slices.Compact(slices.Clone(s.prints)))
	return runs <= 2*(outer.steps()+2) && 2*runs <= len(s.prints)
}

// measureInputs returns each step's peak, and the sum of the tensors that it frees again.
// That sum follows the input even where the optimizer sets the peak.
func (h *history) measureInputs(cuts []int32) (peaks, sums []int64) {
	for i := range len(cuts) - 1 {
		peaks, sums = append(peaks, h.peak(cuts[i], cuts[i+1])), append(sums, h.sumTemporaries(cuts[i], cuts[i+1]))
	}
	return peaks, sums
}

func (h *history) sumTemporaries(from, to int32) (sum int64) {
	for op := from; op < to; op++ {
		if freed := h.ops[op].partner; op < freed && freed < to {
			sum += h.size(op)
		}
	}
	return sum
}

// sumHandedOn returns the bytes that are allocated between two operations and outlive the second.
func (h *history) sumHandedOn(from, to int32) (sum int64) {
	for op := from; op < to; op++ {
		if freed := h.ops[op].partner; freed == never || freed >= to {
			sum += h.size(op)
		}
	}
	return sum
}

// countNearLargest returns how many sizes lie within some percent of the largest.
func countNearLargest(sizes []int64, percent int64) (n int) {
	largest := slices.Max(sizes)
	for _, size := range sizes {
		if size >= largest-largest/100*percent {
			n++
		}
	}
	return n
}

// reachesLimit reports whether the largest sizes crowd together, as they do under a maximum
// length. They are seldom all equal, because a step also holds results of the one before it.
func reachesLimit(sizes []int64) bool {
	if len(sizes) < stepsAtLimit {
		return false
	}
	sorted := slices.Sorted(slices.Values(sizes))
	top, percent := sorted[len(sorted)-stepsAtLimit:], (sorted[len(sorted)-1]-sorted[0])/100
	closestThree := min(top[2]-top[0], top[3]-top[1], top[4]-top[2])
	return top[4]-top[0] <= 8*percent && closestThree <= percent
}

// isSorted reports whether sizes rise or fall too steadily for chance. A few may be out of
// place, because jobs often sort texts by characters and not by tokens.
func isSorted(sizes []int64) bool {
	rising := slices.Compact(slices.Clone(sizes))
	falling := slices.Clone(rising)
	slices.Reverse(falling)
	n, inOrder := len(rising), max(countRising(rising), countRising(falling))
	// Of all orders of n sizes, at most 2 * C(n, inOrder) / inOrder! have so many in order.
	chance := 2.0
	for i := 1; i <= inOrder; i++ {
		chance *= float64(n-inOrder+i) / float64(i*i)
	}
	return 4*inOrder >= 3*n && chance <= maxSortedByChance
}

// countRising returns the length of the longest rising subsequence.
func countRising(sizes []int64) int {
	var ends []int64 // the lowest end of a subsequence of each length
	for _, size := range sizes {
		if i := sort.Search(len(ends), func(i int) bool { return ends[i] >= size }); i < len(ends) {
			ends[i] = size
		} else {
			ends = append(ends, size)
		}
	}
	return len(ends)
}

// describeInputs says whether a varying loop's steps are sorted, and whether they show the largest.
func (h *history) describeInputs(l loop) *Spread {
	peaks, sums := h.measureInputs(h.extendCuts(l))
	s := &Spread{Steps: len(peaks), Sorted: isSorted(peaks) && (!l.regular || isSorted(sums))}
	if !l.regular { // the sums also follow the length of a step
		sums = peaks
	}
	if !reachesLimit(sums) && !s.Sorted {
		// Of all steps, recorded or not, each is as likely to be the largest.
		s.LongRun = max(1000, 10*s.Steps)
		s.LargerStepChance = float64(s.LongRun) / float64(s.LongRun+s.Steps)
	}
	return s
}

// followsInputs reports whether the tensors that each step hands to the next grow no faster
// than the step's own. They are then replaced for a longer input, like a table of positions.
func (h *history) followsInputs(l loop) bool {
	measure := func(step int) (handedOn, own float64) {
		from, to := l.cuts[step], l.cuts[step+1]
		return max(1, float64(h.sumHandedOn(from, to))), max(1, float64(h.sumTemporaries(from, to)))
	}
	firstHandedOn, firstOwn := measure(1)
	lastHandedOn, lastOwn := measure(l.steps() - 1)
	return lastOwn > firstOwn && lastHandedOn/firstHandedOn-1 <= 1.5*(lastOwn/firstOwn-1)
}
