package family

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// A trace does not mark the steps of a training loop. They are found by the first tensors that each step
// allocates: their lifetimes, and the ratios of their sizes, are the same at any length and batch size.

const (
	// startWindow is how many tensors at the start of a step are compared, and fewestAtStart how many must agree.
	startWindow, fewestAtStart = 16, 4
	// mostStarts bounds the places of a run that are tried as the start of a step.
	mostStarts = 64
	// lifetimeBits is the part of an allocation's pattern that holds its lifetime.
	lifetimeBits = 15
)

// stepStart is the place where a turn of a loop over the data begins.
type stepStart struct {
	// step is an index into the run's steps.
	step int
	loop int
	// sizes are those of the first tensors.
	sizes [fewestAtStart]int64
}

// trait is the lifetime of the tensor at an offset from a step's start, or its size relative to an earlier one.
type trait struct {
	offset int
	// back is how many tensors before it the earlier one lies, or 0 for the lifetime.
	back  int
	value float64
}

func (t trait) read(tensors []allocation) float64 {
	if t.back > 0 {
		return float64(tensors[t.offset].size) / float64(tensors[t.offset-t.back].size)
	}
	return float64(tensors[t.offset].pattern & lifetimeBits)
}

func (t trait) holds(tensors []allocation) bool {
	return t.offset < len(tensors) && t.read(tensors) == t.value
}

func (t trait) occursIn(tensors []allocation) bool {
	for at := range tensors {
		if t.holds(tensors[at:]) {
			return true
		}
	}
	return false
}

// repeat is a place in a run whose tensors come again, one period later, with the same sizes.
type repeat struct{ at, period int }

// loopFinder finds the loops of a job one after another.
type loopFinder struct {
	runs    []specimen
	tensors [][]allocation // by run
	starts  [][]stepStart  // by run
	loops   int
	// example is the run with the most tensors, and inLoop says which of them lie in the loops so far.
	example int
	inLoop  []bool
}

// findStepStarts returns the starts of each run's steps, in order. It finds only the loops whose number of
// turns depends on the input size, by one of the rules of batching.
func findStepStarts(runs []specimen, stop func() bool) ([][]stepStart, error) {
	var counts []map[int64]int
	for _, r := range runs {
		counts = append(counts, countEqual(r.sizes))
	}
	all, err := listStepTensors(runs, counts)
	if err != nil {
		return nil, err
	}
	f := &loopFinder{runs: runs, tensors: all, starts: make([][]stepStart, len(runs))}
	f.example = slices.IndexFunc(all, func(tensors []allocation) bool { return len(tensors) == longest(all) })
	f.inLoop = make([]bool, longest(all))
	tried := 0
	var left []candidateLoop
	for _, r := range listRepeats(all[f.example], findConstants(runs, counts, f.example)) {
		if stop != nil && stop() {
			return nil, caching.ErrStopped
		}
		if !f.inLoop[r.at] && tried < mostStarts {
			left = append(left, candidateLoop{r, f.tryRepeat(r, f.tryPlaces)})
			tried++
		}
	}
	for _, c := range left {
		if len(c.places) > 0 && !f.inLoop[c.at] {
			f.tryWithoutLayers(c)
		}
	}
	for _, c := range left {
		if len(c.places) > 0 && !f.inLoop[c.at] && f.loops == 0 {
			f.tryRepeat(c.repeat, f.tryWithoutFixedSteps)
		}
	}
	return f.starts, nil
}

// candidateLoop is a repeat with the places of each run that look just like it.
type candidateLoop struct {
	repeat
	places [][]int
}

// tryRepeat adds the loop that begins at a repeat, if there is one. Otherwise it returns the places that look like
// the repeat. It compares as few tensors as it can, since the later ones differ with the kernels.
func (f *loopFinder) tryRepeat(r repeat, try func(repeat, [][]int) bool) (places [][]int) {
	example := f.tensors[f.example]
	traits := learnTraits(f.tensors, example[r.at:])

	compared := 0
	for n := fewestAtStart; n <= len(traits); n++ {
		if traits[n-1].offset < fewestAtStart-1 {
			continue
		}
		if f.narrowPlaces(&places, traits[compared:n]) && try(r, places) {
			return nil
		}
		compared = n
	}
	return places
}

// tryWithoutLayers adds a loop whose later layers begin just like the first one. In training they lie in the first
// half of a step, and in a validation anywhere.
func (f *loopFinder) tryWithoutLayers(c candidateLoop) {
	for _, distance := range []int{c.period / 2, c.period - c.period/8} {
		places := keepApart(c.places, distance)
		if len(places[f.example]) >= fewestSteps && f.tryPlaces(c.repeat, places) {
			return
		}
	}
}

// tryPlaces adds the loop of a repeat if its steps start at these places, and reports whether they do.
func (f *loopFinder) tryPlaces(r repeat, places [][]int) bool {
	own := places[f.example]
	isMisplaced := func(at int) bool { return f.inLoop[at] || (r.at < at && at < r.at+r.period) }
	if slices.ContainsFunc(own, isMisplaced) {
		return false
	}
	if !f.addLoop(places) {
		completed, added := f.addShortSteps(places, r.period)
		if !added || !f.addLoop(completed) {
			return false
		}
		own = completed[f.example]
	}
	markTurns(f.inLoop, own, r.period)
	return true
}

// keepApart returns each run's places without those that follow a kept one too closely.
func keepApart(places [][]int, distance int) [][]int {
	kept := make([][]int, len(places))
	for i, run := range places {
		next := 0
		for _, at := range run {
			if at >= next {
				kept[i] = append(kept[i], at)
				next = at + distance
			}
		}
	}
	return kept
}

// narrowPlaces keeps the places of each run that have the traits, and reports whether that changed them.
// Without any, it begins with all places.
func (f *loopFinder) narrowPlaces(places *[][]int, traits []trait) (changed bool) {
	for i, tensors := range f.tensors {
		lacks := func(at int) bool {
			return slices.ContainsFunc(traits, func(t trait) bool { return !t.holds(tensors[at:]) })
		}
		if i == len(*places) {
			all := make([]int, len(tensors))
			for at := range all {
				all[at] = at
			}
			*places = append(*places, all)
		}
		before := len((*places)[i])
		(*places)[i] = slices.DeleteFunc((*places)[i], lacks)
		changed = changed || len((*places)[i]) < before
	}
	return changed
}

// addLoop adds the loop whose steps start at these places, if rules explain its passes in every run.
func (f *loopFinder) addLoop(places [][]int) bool {
	if !slices.ContainsFunc(places, func(p []int) bool { return len(p) != len(places[0]) }) {
		return false
	}
	starts := make([][]stepStart, len(f.runs))
	for i := range starts {
		starts[i] = f.listStartsWith(i, places[i])
	}
	passes, err := findPasses(f.runs, starts)
	for i := 0; err == nil && i < len(starts); i++ {
		_, err = planRecorded(passes, f.runs[i].cell, starts[i])
	}
	if err != nil {
		return false
	}
	f.starts = starts
	f.loops++
	return true
}

// listStepTensors returns the tensors of each run. It leaves out the workspaces that libraries allocate in the
// middle of the first step and then keep.
func listStepTensors(runs []specimen, counts []map[int64]int) (all [][]allocation, _ error) {
	for _, r := range runs {
		tensors, err := listTensors(r.steps, r.sizes)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(tensors, func(t allocation) bool {
			lacks := func(count map[int64]int) bool { return count[t.size] == 0 }
			return int(t.to) == len(r.steps) && t.size >= caching.SmallSize && !slices.ContainsFunc(counts, lacks)
		}))
	}
	return all, nil
}

// findConstants returns the sizes of the example that do not depend on the input: those that are at least half as
// frequent in every other run. At round lengths, many activations have the size of some weight.
func findConstants(runs []specimen, counts []map[int64]int, example int) map[int64]bool {
	constants := map[int64]bool{}
	for size, n := range counts[example] {
		constants[size] = true
		for i, r := range runs {
			if 2*counts[i][size]*len(runs[example].steps) < n*len(r.steps) {
				delete(constants, size)
			}
		}
	}
	return constants
}

// listRepeats returns the places at which a step may begin, the longest steps first. Between two steps, the
// tensors that grow with the input hold least.
func listRepeats(tensors []allocation, constants map[int64]bool) (repeats []repeat) {
	growing := func(i int) int64 {
		if constants[tensors[i].size] {
			return 0
		}
		return tensors[i].size
	}
	held := sumLive(tensors, growing)
	for i := range held {
		held[i] -= growing(i)
	}
	nextLower := findNextLower(held)
	seen := map[uint64]int{}
	listed := map[uint64]bool{}
	for i := 0; i+startWindow <= len(tensors); i++ {
		if growing(i) == 0 {
			continue
		}
		key := hashSizes(tensors[i : i+startWindow/2])
		before, again := seen[key]
		seen[key] = i
		isTurn := again && i-before >= startWindow/2 && nextLower[before] >= i
		if isTurn && !listed[key] {
			repeats = append(repeats, repeat{before, i - before})
			listed[key] = true
		}
	}
	slices.SortStableFunc(repeats, func(a, b repeat) int {
		return cmp.Or(b.period-a.period, cmp.Compare(held[a.at], held[b.at]))
	})
	return repeats
}

// findNextLower returns, for each value, the index of the next one that is lower, or the number of values.
func findNextLower(values []int64) []int {
	next := make([]int, len(values))
	for i := len(values) - 1; i >= 0; i-- {
		next[i] = i + 1
		for next[i] < len(values) && values[next[i]] >= values[i] {
			next[i] = next[next[i]]
		}
	}
	return next
}

func hashSizes(tensors []allocation) (hash uint64) {
	for _, t := range tensors {
		hash = (hash + uint64(t.size)<<4 + uint64(t.pattern&lifetimeBits)) * 0x9e3779b97f4a7c15
		hash ^= hash >> 29
	}
	return hash
}

// learnTraits returns the traits of the example's first tensors that every run has too, in their order.
func learnTraits(all [][]allocation, example []allocation) []trait {
	var traits []trait
	for offset := range startWindow {
		for back := range min(offset+1, fewestAtStart) { // labels and masks may lie between inputs and activations
			traits = append(traits, trait{offset: offset, back: back})
		}
	}
	for i := range traits {
		traits[i].value = traits[i].read(example)
	}
	for _, tensors := range all { // those that depend on the size would mislead the search for the others
		traits = slices.DeleteFunc(traits, func(t trait) bool { return !t.occursIn(tensors) })
	}
	invariant := slices.Clone(traits)
	for _, tensors := range all {
		nearest := tensors[findMostAlike(tensors, traits):]
		invariant = slices.DeleteFunc(invariant, func(t trait) bool { return !t.holds(nearest) })
	}
	return invariant
}

// findMostAlike returns the first place that has the most of the traits.
func findMostAlike(tensors []allocation, traits []trait) (best int) {
	fewest := len(traits)
	for at := 0; at < len(tensors) && fewest > 0; at++ {
		lacking := 0
		for i := 0; i < len(traits) && lacking < fewest; i++ {
			if !traits[i].holds(tensors[at:]) {
				lacking++
			}
		}
		if lacking < fewest {
			best = at
			fewest = lacking
		}
	}
	return best
}

// markTurns marks the tensors of a loop's turns. A turn lasts until the next one, unless that is far away.
func markTurns(inLoop []bool, places []int, period int) {
	for i, at := range places {
		end := min(at+period/2, len(inLoop))
		if i+1 < len(places) && places[i+1] <= at+period+period/8 {
			end = places[i+1]
		}
		for k := at; k < end; k++ {
			inLoop[k] = true
		}
	}
}

func addStarts(starts []stepStart, tensors []allocation, places []int, loop int) []stepStart {
	for _, at := range places {
		start := stepStart{step: int(tensors[at].from), loop: loop}
		for i := range start.sizes {
			start.sizes[i] = tensors[at+i].size
		}
		starts = append(starts, start)
	}
	slices.SortStableFunc(starts, func(a, b stepStart) int { return a.step - b.step })
	return slices.CompactFunc(starts, func(a, b stepStart) bool { return a.step == b.step })
}
