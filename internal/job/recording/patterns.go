package recording

import "slices"

// Without Python stacks, or without modules, a job's steps can only be guessed. They are then
// taken to be the longest stretch of allocations and frees that repeats through most of the job.
// That may be the layers of one pass, which makes the cap larger than needed.

const (
	patternOps  = 16      // the length of a pattern
	maxAge      = 8       // frees of blocks older than so many operations look alike
	maxPatterns = 1 << 16 // later ones are ignored
)

func similar(a, b int32) bool { return 4*int(max(a, b)) <= 5*int(min(a, b)) }

// findPatterns returns, for each order of allocations and frees, the operations in the middle
// of its occurrences. Sizes are ignored, because they may differ in every step.
func (h *history) findPatterns() [][]int32 {
	var found [][]int32
	index := map[uint64]int{}
	var pattern uint64
	for i := int32(h.first); int(i) < len(h.ops); i++ {
		if pattern <<= 64 / patternOps; !h.allocates(i) {
			pattern |= uint64(min(i-h.ops[i].partner, maxAge))
		}
		n, known := index[pattern]
		if int(i) < h.first+patternOps-1 || !known && len(found) == maxPatterns {
			continue
		}
		if !known {
			n, index[pattern], found = len(found), len(found), append(found, nil)
		}
		found[n] = append(found[n], i-patternOps/2)
	}
	return found
}

// rateCuts returns whether most of the job lies in steps of similar length, and a score that
// is lowest where one step really ends and the next begins: little is allocated there.
func (h *history) rateCuts(l loop) (regular bool, score float64) {
	covered, alike := l.period, 0                                          // the first and last step have a cut at one end only
	slack := l.period / enoughSteps * int32(min(l.steps()-2, enoughSteps)) // few steps may be alike by chance
	for i := range l.steps() {
		from, to := h.ops[l.cuts[i]].live, h.ops[l.cuts[i+1]].live
		score += float64(to+8*max(to-from, from-to)) / float64(l.steps())
		if length := l.cuts[i+1] - l.cuts[i]; max(length-l.period, l.period-length) <= slack {
			covered, alike = covered+length, alike+1
		}
	}
	return l.period > 1 && 4*alike >= 3*l.steps() && 3*int(covered) >= 2*(len(h.ops)-h.first), score
}

// guessLoop returns the outermost loop, if there is one, and whether it has a loop inside.
func (h *history) guessLoop() (best loop, nested bool) {
	var loops []loop
	var scores []float64
	var longest int32
	for _, cuts := range h.findPatterns() {
		if len(cuts) < 3 {
			continue
		}
		l := newLoop(cuts)
		if regular, score := h.rateCuts(l); regular {
			loops, scores, longest = append(loops, l), append(scores, score), max(longest, l.period)
		}
	}
	var lowest float64
	for i, l := range loops {
		if similar(l.period, longest) && (best.cuts == nil || scores[i] < lowest) {
			best, lowest = l, scores[i]
		}
	}
	best.guessed = true
	return best, slices.ContainsFunc(loops, func(l loop) bool { return l.period > patternOps && 3*l.period <= longest })
}

// hasWeightsPerStep reports whether a loop starts with as many blocks of two sizes as it has steps, as layers do.
func (h *history) hasWeightsPerStep(l loop) bool {
	counts, sizes := map[int64]int{}, 0
	for op := range l.cuts[0] {
		if freed := h.ops[op].partner; (freed == never || freed >= l.last()) && h.size(op) > smallRequest {
			if counts[h.size(op)]++; counts[h.size(op)] == l.steps() {
				sizes++
			}
		}
	}
	return sizes >= 2
}

// extendCuts adds the first and last step of a guessed loop, which lack a pattern at their outer end.
func (h *history) extendCuts(l loop) []int32 {
	if !l.guessed {
		return l.cuts
	}
	start := l.cuts[0]
	for left := h.countAllocations(l.cuts[1], l.cuts[2]); left > 0 && int(start) > h.first; {
		start--
		if p := h.ops[start].partner; p > start && p < l.cuts[2] {
			left--
		}
	}
	for start < l.cuts[0] && (h.ops[start].partner == never || h.ops[start].partner >= l.cuts[2]) {
		start++
	}
	return slices.Compact(slices.Concat([]int32{start}, l.cuts, []int32{min(l.last()+l.period, int32(len(h.ops)))}))
}

// guessSizes returns the bytes of each step's temporary tensors, and a hash of their order.
// It leaves out steps that other work interrupted.
func (h *history) guessSizes(l loop) (sizes, prints []int64) {
	for i := range l.steps() {
		var sum, hash int64
		for op := l.cuts[i]; op < l.cuts[i+1]; op++ {
			if freed := h.ops[op].partner; op+1 < freed && freed < l.cuts[i+1] && h.size(op) > smallRequest {
				sum, hash = sum+h.size(op), hash*1099511628211+h.size(op)>>9
			}
		}
		if l.cuts[i+1]-l.cuts[i] <= 2*l.period {
			sizes, prints = append(sizes, sum), append(prints, hash)
		}
	}
	return sizes, prints
}
