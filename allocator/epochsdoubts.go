package allocator

import "slices"

// KnowsSteps reports whether the job goes through a data set, and its steps at this size are surely among the
// scenarios. They are not if steps were added, or if recordings of other batch sizes differ in their roles. A step of
// a single row or column makes fewer copies than the recorded ones, which matters unless it ends the run.
func (f *Family) KnowsSteps(seqLen, batch int) bool {
	c := cell{seqLen, batch, 0}
	if !f.epochs.covers(c) {
		return false
	}
	isUnsure := func(s plannedStep) bool {
		own := s.cells[ofStep]
		return s.added || own.batch == 1 || own.seqLen < min(seqLen, 2)
	}
	runs, err := f.epochs.planRuns(c)
	for _, steps := range runs {
		if slices.ContainsFunc(steps[:len(steps)-1], isUnsure) {
			return false
		}
	}
	return err == nil && len(runs) <= f.epochs.countSurePlans(c)
}

// countSurePlans returns how many plans of a run the rules allow, or 0 if they may allow more than planRuns tries.
// It tries the two ends of each range of totals, and changes all passes at once.
func (e *epochs) countSurePlans(c cell) int {
	count := 1
	for _, pass := range e.passes {
		plans := len(listPlans(pass.Rules, c))
		rule := pass.Rules[0]
		isWide := rule.Total[1]/rule.divisor(c)-rule.Total[0]/rule.divisor(c) > 1
		if plans > 1 && (count > 1 || isWide) {
			return 0
		}
		count = max(count, plans)
	}
	return count
}

// LargestGuess returns the bytes of the largest tensor in a step whose size the recordings leave open at this input
// size. It is 0 if the job does not go through a data set.
func (f *Family) LargestGuess(seqLen, batch int) (largest int64) {
	c := cell{seqLen, batch, 0}
	if !f.epochs.covers(c) {
		return 0
	}
	for _, p := range f.epochs.pieces {
		for i := range p.sizes {
			if r := p.sizes[i].irregular; r != nil && r.strided == nil && slices.Max(r.sizes) > largest {
				guesses := r.guessAt(c, 0)
				if slices.Min(guesses[:]) < slices.Max(guesses[:]) {
					largest = max(largest, slices.Max(guesses[:]))
				}
			}
		}
	}
	return largest
}
