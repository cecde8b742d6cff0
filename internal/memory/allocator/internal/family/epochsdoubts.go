package family

import (
	"math"
	"slices"
)

// KnowsSteps returns Guesses.KnowsSteps.
func (f *Family) KnowsSteps(seqLen, batch int) bool { return f.GuessesAt(seqLen, batch).KnowsSteps }

// areSure reports whether the steps of a run are surely among the planned ones.
func (e *epochs) areSure(runs [][]plannedStep, c cell) bool {
	isUnsure := func(s plannedStep) bool {
		own := s.cells[ofStep]
		return s.unseen || own.batch == 1 || own.seqLen < min(c.seqLen, 2)
	}
	for _, steps := range runs {
		last := len(steps) - 1
		if steps[last].unseen || slices.ContainsFunc(steps[:last], isUnsure) {
			return false
		}
	}
	return len(runs) <= e.countSurePlans(c)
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

// Guesses says what the recordings of a job leave open at one input size.
type Guesses struct {
	// Ending says that a pass over the data ends as in no recording, so the scenarios hold only a similar run.
	Ending bool
	// Round says that it even ends at another place in a round of accumulation, or of another period. Other blocks
	// are then alive in the next pass, and the fragmentation can be far higher than predicted.
	Round bool
	// LargestTensor is the bytes of the largest tensor whose size is not known.
	LargestTensor int64
	// Doubt is by how much the guesses of a tensor's size differ, summed over the different tensors of a job without a
	// data set. WideDoubt leaves out those that nearly follow a formula.
	Doubt, WideDoubt int64
	// WorkspaceDoubt is Doubt for the workspaces of kernels, which are freed at once.
	WorkspaceDoubt int64
	// KnowsSteps says that the job goes through a data set, and its steps at this size are surely among the scenarios.
	// They are not if steps were added, or if recordings of other batch sizes differ in their roles. A step of a single
	// row or column makes fewer copies than the recorded ones, which matters unless it ends the run.
	KnowsSteps bool
	// Scaled says that the size may be on a side of a jump whose model does not reach it. A recording of that side is
	// scaled up in its place, which bounds the tensors but fragments otherwise.
	Scaled bool
}

// GuessesAt returns the guesses at an input size. Most jobs have none.
func (f *Family) GuessesAt(seqLen, batch int) (g Guesses) {
	c := cell{seqLen, batch, 0}
	if f.sides.covers(c) {
		return f.sides.guessesAt(c)
	}
	if !f.epochs.covers(c) {
		return f.findDoubts(c)
	}
	runs, err := f.epochs.planRuns(c) // a size without a plan gets no prediction
	g.KnowsSteps = err == nil && f.epochs.areSure(runs, c)
	for _, role := range listUnseenEndings(runs) {
		g.Ending = true
		g.Round = g.Round || f.epochs.hasRounds(f.epochs.roles[role].Loop)
	}
	g.LargestTensor = f.epochs.findLargestGuess(c)
	return g
}

// hasRounds reports whether a loop accumulates gradients, or does more in every so many steps.
func (e *epochs) hasRounds(loop int) bool {
	return slices.ContainsFunc(e.roles, func(r role) bool { return r.Loop == loop && (r.InRounds || r.Marked) })
}

// listUnseenEndings returns the roles that stand in for such ends.
func listUnseenEndings(runs [][]plannedStep) (roles []int) {
	for _, steps := range runs {
		for i := 1; i < len(steps); i++ {
			if steps[i].unseen && !steps[i-1].unseen {
				roles = append(roles, steps[i].role)
			}
		}
	}
	return roles
}

// SizesWithUnseenEndings returns a length and a batch size for each kind of ending that no recording shows. It tries
// only a sample of the sizes, so it may miss a rare kind.
func (f *Family) SizesWithUnseenEndings() (sizes [][2]int) {
	const mostSizes, mostPlannedSteps = 1 << 12, 1 << 17
	const withoutRole = -1 // the kind of the sizes for which no plan is found at all
	if f.epochs == nil {
		return nil
	}
	d := f.epochs.domain
	pick := func(from, to int, x float64) int { return from + int((x-math.Floor(x))*float64(to-from+1)) }
	found := map[int]bool{}
	planned := 0
	for i := 1.0; i <= mostSizes && planned < mostPlannedSteps; i++ { // irrational steps spread the sizes evenly
		c := cell{pick(d.SeqLenFrom, d.SeqLenTo, i*math.Phi), pick(d.BatchFrom, d.BatchTo, i*math.Sqrt2), 0}
		runs, err := f.epochs.planRuns(c)
		planned += len(runs) * longest(runs)
		known := len(found)
		if err != nil {
			found[withoutRole] = true
			planned += mostAddedSteps
		}
		for _, role := range listUnseenEndings(runs) {
			found[role] = true
		}
		if len(found) > known {
			sizes = append(sizes, [2]int{c.seqLen, c.batch})
		}
	}
	return sizes
}

func (e *epochs) findLargestGuess(c cell) (largest int64) {
	for _, p := range e.pieces {
		for i := range p.sizes {
			if r := p.sizes[i].irregular; r.isGuessed() && slices.Max(r.sizes) > largest {
				guesses := r.guessAt(c, 0)
				if slices.Min(guesses[:]) < slices.Max(guesses[:]) {
					largest = max(largest, slices.Max(guesses[:]))
				}
			}
		}
	}
	return largest
}
