package family

import (
	"math"
	"slices"
)

// take adds the step with the likeliest role, and reports whether any fits.
func (p *planner) take(step wantedStep) bool {
	best := -1
	var bestMatch roleMatch
	lowest := math.Inf(1)
	for i := range p.roles {
		r := &p.roles[i]
		fits := r.Loop == step.loop && r.Ends == step.ends && r.Marked == step.marked
		if !fits || r.Carried != p.state {
			continue
		}
		m, matches := p.match(r, p.carried)
		if !matches {
			continue
		}
		p.hadChoice = p.hadChoice || best >= 0
		doubt := p.doubtOrder(r, m, step) + r.doubtSize(p.guide, p.waited)
		if doubt < lowest {
			best = i
			bestMatch = m
			lowest = doubt
		}
	}
	if best < 0 {
		return false
	}
	r := &p.roles[best]
	p.steps = append(p.steps, plannedStep{role: best, cells: [sizeSources]cell{step.own, p.run, step.next}})
	p.waited.steps++
	if !slices.Equal(r.Before, r.After) || bestMatch.isStretched() {
		h := bestMatch.adaptHandover(r, p.carried)
		p.carried = p.carried.apply(h)
		state := p.described.describe(p.carried, len(p.carried)-len(h.After), p.piling)
		if state != p.state {
			p.state = state
			p.waited = wait{}
		}
	}
	return true
}

// These weigh what speaks against a role. Each outweighs those after it, and the length counts 1.
const (
	doubtOfResize  = 1e11
	doubtOfOrder   = 1e9
	doubtOfRound   = 1e8
	doubtOfStart   = 1e7
	doubtOfWait    = 1e3
	doubtOfStretch = 1e2
	doubtOfBatch   = 10
)

// doubtOrder is low for a role that recordings took at such a place. The counts of the carried blocks alone do not
// always tell: a model has as many gradients as SGD has momentum buffers.
func (p *planner) doubtOrder(r *role, m roleMatch, step wantedStep) (doubt float64) {
	if len(p.steps) > 0 && !slices.Contains(r.Follows, p.steps[len(p.steps)-1].role) {
		doubt += doubtOfOrder
	}
	if step.ends != noPass && !r.wasSeenEnding(step.updateIsDue) {
		doubt += doubtOfRound
	}
	if m.isStretched() {
		doubt += doubtOfStretch
	}
	switch {
	case r.BeforeResize && !step.resizes:
		return doubt + doubtOfResize
	case r.BeforeResize && len(r.Seen) > 2:
		return doubt - doubtOfResize
	}
	return doubt
}

// doubtSize is low for a role that a recording of a similar size took after as many steps. The batch size counts
// most, since a job may derive from it how many steps it accumulates.
func (r *role) doubtSize(run cell, waited wait) float64 {
	lowest := math.Inf(1)
	for _, s := range r.Seen {
		length, batch := run.logFrom(cell{s.SeqLen, s.Batch, 0})
		off := max(0, s.Waited[0]-waited.steps, waited.steps-s.Waited[1])
		doubt := doubtOfWait*float64(off) + doubtOfBatch*math.Abs(batch) + math.Abs(length)
		if s.FromStart != waited.fromStart {
			doubt += doubtOfStart
		}
		lowest = min(lowest, doubt)
	}
	return lowest
}

// isUpdateDue reports whether a full step at this place would end a round of accumulation, or otherwise change the
// carried blocks.
func (e *epochs) isUpdateDue(loop int, state string, run cell, waited wait) (due bool) {
	lowest := math.Inf(1)
	for i := range e.roles {
		r := &e.roles[i]
		isFullStep := r.Loop == loop && r.Ends == noPass && !r.BeforeResize
		if !isFullStep || r.Carried != state {
			continue
		}
		doubt := r.doubtSize(run, waited)
		if doubt < lowest {
			lowest = doubt
			due = !slices.Equal(r.Before, r.After)
		}
	}
	return due
}

// learnEndings notes at which places of a round each last step was seen. Scripts differ in whether they update after
// an unfinished round, so one place says nothing about the other.
func (e *epochs) learnEndings() {
	for i := range e.roles {
		r := &e.roles[i]
		if r.Ends == noPass {
			continue
		}
		for _, s := range r.Seen {
			if e.isUpdateDue(r.Loop, r.Carried, cell{s.SeqLen, s.Batch, 0}, wait{s.Waited[0], s.FromStart}) {
				r.EndsRound = true
			} else {
				r.EndsMidRound = true
			}
		}
	}
}

func (r *role) wasSeenEnding(updateIsDue bool) bool {
	if updateIsDue {
		return r.EndsRound
	}
	return r.EndsMidRound
}
