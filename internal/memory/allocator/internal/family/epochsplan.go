package family

import (
	"fmt"
	"slices"
)

// plannedStep is a role with the input sizes that its formulas take.
type plannedStep struct {
	role  int
	cells [sizeSources]cell
	// unseen says that no recording ends the pass as this run does. Then either the step is added, to lead to an
	// end that a recording shows, or it is an end that was seen at another place in a round of accumulation.
	unseen bool
}

const (
	// Steps that only repeat are left out in multiples of stepCycle. That keeps the place of the last step in
	// the short cycles that the allocator's cache can go through.
	stepCycle = 48
	// mostAddedSteps is how many steps a pass may be extended by, to reach an end that a recording shows.
	mostAddedSteps = 1 << 10
)

// wantedStep is what a plan says about a step, before it has a role.
type wantedStep struct {
	loop, ends int
	own, next  cell
	// marked is as in role. resizes says that it counts as a step before one of another size.
	marked, resizes bool
	// updateIsDue says, for the last step of a pass, that a round of accumulation would end with it.
	updateIsDue bool
}

// wait counts the steps in a row that have left the description of the carried blocks unchanged.
type wait struct {
	steps int
	// fromStart says that they are the first of their pass.
	fromStart bool
}

// standing is where a planner stood after a step of a pass.
type standing struct {
	step int
	// depth is the length of planner.carried.
	depth  int
	state  string
	waited wait
}

// planner chooses the roles of one run's steps.
type planner struct {
	*epochs
	// guide is the size whose nearest recordings are followed.
	run, guide cell
	carried    carriedBlocks
	// state describes carried, and described keeps it up to date.
	state     string
	described carriedState
	waited    wait
	steps     []plannedStep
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
			p := &planner{epochs: e, run: c, guide: guide, state: new(carriedState).describe(nil, 0, nil)}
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

// listGuides returns the size, and the same at the next smaller and the next larger batch size that was recorded.
func (e *epochs) listGuides(c cell) []cell {
	below, above := monomial{0, 1}.bracket(e.domain.recorded, c)
	return slices.Compact([]cell{c, {c.seqLen, int(below), 0}, {c.seqLen, int(above), 0}})
}

// takeRun adds all steps of a run, and reports whether there were roles for them.
func (p *planner) takeRun(plans []passPlan) bool {
	ok := p.take(wantedStep{loop: setup, ends: noPass, own: p.run, next: p.run})
	for i := 0; ok && i < len(plans); i++ {
		next := p.run
		if i+1 < len(plans) {
			next = plans[i+1].cellOf(0)
		}
		p.waited = wait{fromStart: true}
		first := p.numberFirstStep(i, plans)
		ok = p.takeFullSteps(p.passes[i], plans[i], first) && p.takeLastStep(i, plans[i], first, next)
	}
	return ok
}

// takeFullSteps adds all steps of a pass but the last, without those that only repeat.
func (p *planner) takeFullSteps(pass dataPass, plan passPlan, first stepNumber) bool {
	var earlier standing
	patience := stepCycle
	for i := 0; i < plan.steps-1; i++ {
		step := wantedStep{loop: pass.Loop, ends: noPass, own: plan.full, next: plan.cellOf(i + 1)}
		step.marked = pass.Period.marks(first.plus(i))
		step.resizes = step.own != step.next
		if len(p.steps) > maxSteps/startWindow || !p.take(step) {
			return false
		}
		if i%stepCycle != stepCycle/2 {
			continue
		}
		cycle := i - earlier.step
		if earlier.step > 0 && cycle%max(1, pass.Period.Every) == 0 && p.isBackAt(earlier, pass.Loop) {
			i += max(0, plan.steps-3-i) / cycle * cycle
		} else if earlier.step == 0 || cycle >= patience { // the first rounds may differ from the later ones
			earlier = standing{i, len(p.carried), p.state, p.waited}
			patience *= 2
		}
	}
	return true
}

// isBackAt reports whether the steps since an earlier one have kept nothing, and have left the run at the same place
// in its round of accumulation, if it has rounds.
func (p *planner) isBackAt(earlier standing, loop int) bool {
	if len(p.carried) != earlier.depth || p.state != earlier.state {
		return false
	}
	mayEndRound := func(r role) bool {
		fits := r.Loop == loop && r.Ends == noPass && r.Carried == p.state
		isDue := slices.ContainsFunc(r.Seen, func(s roleSeen) bool { return s.Waited[1] >= p.waited.steps })
		endsRound := !r.BeforeResize && !slices.Equal(r.Before, r.After)
		return fits && isDue && endsRound
	}
	return p.waited == earlier.waited || !slices.ContainsFunc(p.roles, mayEndRound)
}

// takeLastStep ends a pass. If no recording ends at this point, it adds steps up to one where some does.
// next is the size of the step after the pass.
func (p *planner) takeLastStep(pass int, plan passPlan, first stepNumber, next cell) bool {
	loop := p.passes[pass].Loop
	for added := range mostAddedSteps {
		marked := p.passes[pass].Period.marks(first.plus(plan.steps - 1 + added))
		updateIsDue := p.isUpdateDue(loop, p.state, p.guide, p.waited)
		if p.take(wantedStep{loop, pass, plan.last, next, marked, plan.last != next, updateIsDue}) {
			last := &p.steps[len(p.steps)-1]
			last.unseen = !p.roles[last.role].wasSeenEnding(updateIsDue)
			return true
		}
		// If the recordings all end with a smaller step, the way there may lead through a new mask.
		if !p.take(wantedStep{loop, noPass, plan.cellOf(0), plan.last, marked, true, false}) {
			break
		}
		p.steps[len(p.steps)-1].unseen = true
	}
	return false
}
