package allocator

import (
	"fmt"
	"math"
	"slices"
)

// plannedStep is a role with the input sizes that its formulas take.
type plannedStep struct {
	role  int
	cells [sizeSources]cell
	// added says that the run does not take this step. It leads to an end of the pass that a recording shows.
	added bool
}

const (
	// Steps that only repeat are left out in multiples of stepCycle. That keeps the place of the last step in
	// a round of accumulation, and in the short cycles that the allocator's cache can go through.
	stepCycle = 48
	// mostAddedSteps is how many steps a pass may be extended by, to reach an end that a recording shows.
	mostAddedSteps = 1 << 10
)

// planner chooses the roles of one run's steps.
type planner struct {
	*epochs
	// guide is the size whose nearest recordings are followed.
	run, guide cell
	carried    carriedBlocks
	// state describes carried, and waited counts the steps in a row that have left it unchanged.
	state  string
	waited int
	steps  []plannedStep
	// hadChoice says that several roles fitted some step.
	hadChoice bool
}

// planRuns returns the sequences of steps that a run may have, the likeliest first. They differ where several
// rules explain a pass, and where recordings of other batch sizes took other roles.
func (e *epochs) planRuns(c cell) (runs [][]plannedStep, _ error) {
	var options [][]passPlan
	for _, pass := range e.passes {
		options = append(options, listPlans(pass.Rules, c))
	}
	for index := range longest(options) {
		var plans []passPlan
		for _, list := range options {
			plans = append(plans, list[min(index, len(list)-1)])
		}
		for _, guide := range e.listGuides(c) {
			p := &planner{epochs: e, run: c, guide: guide, state: carriedBlocks{}.describe()}
			if !p.takeRun(plans) {
				return nil, fmt.Errorf("%w: no recording shows the order of the steps at %v", ErrOutOfDomain, c)
			}
			if !slices.ContainsFunc(runs, func(other []plannedStep) bool { return slices.Equal(other, p.steps) }) {
				runs = append(runs, p.steps)
			}
			if !p.hadChoice {
				break
			}
		}
	}
	return runs, nil
}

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

// listGuides returns the size, and the same at the next smaller and the next larger batch size that was recorded.
func (e *epochs) listGuides(c cell) []cell {
	below, above := monomial{0, 1}.bracket(e.domain.recorded, c)
	return slices.Compact([]cell{c, {c.seqLen, int(below), 0}, {c.seqLen, int(above), 0}})
}

// takeRun adds all steps of a run, and reports whether there were roles for them.
func (p *planner) takeRun(plans []passPlan) bool {
	ok := p.take(setup, noPass, p.run, p.run)
	for i := 0; ok && i < len(plans); i++ {
		next := p.run
		if i+1 < len(plans) {
			next = plans[i+1].cellOf(0)
		}
		ok = p.takePass(i, plans[i], next)
	}
	return ok
}

// takePass adds the steps of a pass. next is the size of the step after it.
func (p *planner) takePass(pass int, plan passPlan, next cell) bool {
	loop := p.passes[pass].Loop
	depth := 0
	p.waited = 0
	for i := 0; i < plan.steps-1; i++ {
		if len(p.steps) > maxSteps/startWindow || !p.take(loop, noPass, plan.full, plan.cellOf(i+1)) {
			return false
		}
		if i == stepCycle/2 {
			depth = len(p.carried)
		}
		if i == stepCycle/2+stepCycle && len(p.carried) == depth { // the steps keep nothing
			i += max(0, plan.steps-3-i) / stepCycle * stepCycle
		}
	}
	for range mostAddedSteps {
		if p.take(loop, pass, plan.last, next) {
			return true
		}
		// If the recordings all end with a smaller step, the way there may lead through a new mask.
		if !p.takeAs(loop, noPass, [sizeSources]cell{plan.cellOf(0), p.run, plan.last}, true) {
			break
		}
		p.steps[len(p.steps)-1].added = true
	}
	return false
}

// take adds the step whose role is likeliest, and reports whether any fits.
func (p *planner) take(loop, ends int, own, next cell) bool {
	return p.takeAs(loop, ends, [sizeSources]cell{own, p.run, next}, own != next)
}

// takeAs is take for a step that counts as one before a step of another size, or does not.
func (p *planner) takeAs(loop, ends int, cells [sizeSources]cell, resizes bool) bool {
	best := -1
	lowest := math.Inf(1)
	for i := range p.roles {
		r := &p.roles[i]
		fits := r.Loop == loop && r.Ends == ends && r.Carried == p.state
		if !fits || !p.carried.allows(r.handover) {
			continue
		}
		p.hadChoice = p.hadChoice || best >= 0
		doubt := r.doubt(p.guide, p.waited, resizes)
		if doubt < lowest {
			best = i
			lowest = doubt
		}
	}
	if best < 0 {
		return false
	}
	r := &p.roles[best]
	p.steps = append(p.steps, plannedStep{role: best, cells: cells})
	p.waited++
	if !slices.Equal(r.Before, r.After) {
		p.carried = p.carried.apply(r.handover)
		state := p.carried.describe()
		if state != p.state {
			p.state = state
			p.waited = 0
		}
	}
	return true
}

// doubt is low for a role that a recording of a similar size took after as many steps. The batch size counts
// most, since a job may derive from it how many steps it accumulates.
func (r *role) doubt(run cell, waited int, resizes bool) float64 {
	const ofResize, ofWait, ofBatch = 1e9, 1e3, 10
	lowest := math.Inf(1)
	for _, s := range r.Seen {
		length, batch := run.logFrom(cell{s.SeqLen, s.Batch, 0})
		off := max(0, s.Waited[0]-waited, waited-s.Waited[1])
		lowest = min(lowest, ofWait*float64(off)+ofBatch*math.Abs(batch)+math.Abs(length))
	}
	switch {
	case r.BeforeResize && !resizes:
		return lowest + ofResize
	case r.BeforeResize && len(r.Seen) > 2:
		return lowest - ofResize
	}
	return lowest
}
