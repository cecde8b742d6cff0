package recording

import (
	"cmp"
	"slices"
)

const (
	// maxSortedByChance is how often random inputs may be taken for sorted ones.
	maxSortedByChance = 0.02
	// stepsAtLimit is how many steps must reach the largest size before it counts as a limit
	// of the job, such as a maximum length. Fewer often tie when lengths are padded to a multiple.
	stepsAtLimit = 5
)

// measureSteps returns the bytes that each step's forward passes allocate, which follow its input.
func (h *history) measureSteps(l loop) []int64 {
	sizes := make([]int64, l.steps())
	for i, allocations := range l.forward {
		for _, op := range allocations {
			sizes[i] += h.size(op)
		}
	}
	// The first step also fills caches and compiles, so compare only each stack's first block.
	first, before, after := map[*stack]int64{}, 1.0, 1.0
	for _, op := range slices.Backward(l.forward[0]) {
		first[h.ops[op].stack] = h.size(op)
	}
	for _, op := range l.forward[1] {
		if size, shared := first[h.ops[op].stack]; shared {
			before, after = before+float64(size), after+float64(h.size(op))
			delete(first, h.ops[op].stack)
		}
	}
	sizes[0] = int64(float64(sizes[1]) * (before / after))
	return sizes
}

// reachesLimit reports whether the largest sizes crowd together, as they do under a maximum
// length.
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
		if i, _ := slices.BinarySearch(ends, size); i < len(ends) {
			ends[i] = size
		} else {
			ends = append(ends, size)
		}
	}
	return len(ends)
}

// describeInputs returns the Spread of a loop, or nil if its steps come in the same sizes in every
// run. It also returns the loop whose steps can change places.
func (h *history) describeInputs(l loop) (*Spread, loop) {
	if l.steps() < 2 {
		return nil, l
	}
	if l.peak = h.peak(l.cuts[0], l.last()); l.guessed {
		sizes, prints := h.guessSizes(l)
		return h.describeSizes(l, sizes, prints), l
	}
	// The tokens of a prompt, or the denoising steps of a picture, only move together. The batches of an epoch do not.
	sizes, outer := h.measureSteps(l), []int32{}
	spread := h.describeSizes(l, sizes, sizes)
	if spread == nil || spread.Sorted || len(l.runs) == 1 || l.trains {
		return spread, l
	}
	var largest []int64
	for i, start := range l.runs {
		run := sizes[start:]
		if i+1 < len(l.runs) {
			run = sizes[start:l.runs[i+1]]
		}
		if len(run) == 1 || !l.isEven(run[min(1, len(run)-2):]) && !isSorted(run) {
			return spread, l
		}
		largest, outer = append(largest, slices.Max(run)), append(outer, l.cuts[start])
	}
	peak := l.peak
	l = newLoop(append(outer, l.last()))
	l.peak = peak
	return cmp.Or(h.describeSizes(l, largest, largest), &Spread{Steps: spread.Steps, Sorted: true}), l
}

// endsWithRemainder reports whether all steps are exactly alike, except for a smaller one at the end of each epoch.
func endsWithRemainder(sizes []int64) bool {
	epoch := 1 + slices.IndexFunc(sizes, func(size int64) bool { return size != sizes[0] })
	if epoch < 3 || sizes[epoch-1] > sizes[0] {
		return false
	}
	return slices.Equal(sizes[epoch:], sizes[:len(sizes)-epoch])
}

// isEven reports whether sizes differ by less than a percent of the loop's peak.
func (l loop) isEven(sizes []int64) bool {
	return slices.Max(sizes)-slices.Min(sizes) <= l.peak/100
}

// describeSizes is describeInputs for the sizes of a loop's steps. Equal steps have equal prints.
func (h *history) describeSizes(l loop, sizes, prints []int64) *Spread {
	// A job with CUDA graphs captures its few shapes in a fixed order.
	cycle := findCycle(prints)
	if cycle > 0 && !hasStraySteps(sizes, cycle, l.peak/100) || (cycle > 0 || l.guessed && l.steps() < enoughSteps) && h.hasPrivatePools() {
		return nil
	}
	if endsWithRemainder(sizes) {
		return nil
	}
	// The first step of a decoder reads the whole prompt. A guessed step may be an epoch of shuffled batches.
	if len(sizes) > 2 && l.isEven(sizes[1:]) && sizes[0] > sizes[1] && !l.guessed || l.isEven(sizes) && (!l.guessed || l.steps() >= enoughSteps) {
		return nil
	}
	s := &Spread{Steps: len(h.extendCuts(l)) - 1, Guessed: l.guessed}
	// Two batches cannot show that they were sorted, but a full batch and a remainder come in this order too.
	s.Sorted = isSorted(sizes) || s.Steps == 2 && sizes[0] > sizes[1]
	if !reachesLimit(sizes) && !s.Sorted {
		// Of all steps, recorded or not, each is as likely to be the largest.
		s.LongRun = max(1000, 10*s.Steps)
		s.LargerStepChance = float64(s.LongRun) / float64(s.LongRun+s.Steps)
	}
	return s
}
