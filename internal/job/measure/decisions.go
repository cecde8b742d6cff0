package measure

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/job/sandbox"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
)

// maxForcedRuns is the most runs of one round. Each forces one decision, unless there are more.
const maxForcedRuns = 6

// goal is an outcome that a decision in the user's code has not had yet.
type goal struct {
	virtualgpu.Forced
	place string
	// required is false if the job need not survive it: the decision has had the outcome, but not at every turn.
	required bool
	isResult bool
	isBucket bool
}

// decision is what the runs have shown of one test or comparison in the user's code.
type decision struct {
	virtualgpu.Observation // its first
	// visits has the runs that reached it.
	visits []visit
}

type visit struct {
	run   *testRun
	turns []virtualgpu.Observation
}

// listDecisions returns the decisions of these runs, in the order in which they were met.
func listDecisions(runs []*testRun) (decisions []*decision) {
	bySite := map[string]*decision{}
	for _, r := range runs {
		for _, o := range r.observations {
			if o.Kind == virtualgpu.Input {
				continue
			}
			d := bySite[o.Site]
			if d == nil {
				d = &decision{Observation: o}
				bySite[o.Site], decisions = d, append(decisions, d)
			}
			if len(d.visits) == 0 || d.visits[len(d.visits)-1].run != r {
				d.visits = append(d.visits, visit{run: r})
			}
			last := &d.visits[len(d.visits)-1]
			last.turns, d.Noise = append(last.turns, o), d.Noise || o.Noise
		}
	}
	return decisions
}

// dependsOnValues reports whether the operands differ between runs with different values. If only one kind of
// values reached the decision, they may.
func (d *decision) dependsOnValues() (does, may bool) {
	type turn struct {
		rank   string
		number int
	}
	digests, kinds, hasOperands := map[turn]uint32{}, map[virtualgpu.Values]bool{}, false
	for _, v := range d.visits {
		if kinds[v.run.Values] && v.run.goals != nil { // it differs only by what was forced
			continue
		}
		kinds[v.run.Values] = true
		for _, o := range v.turns {
			earlier, seen := digests[turn{o.Rank, o.Turn}]
			does, hasOperands = does || seen && earlier != o.Digest, hasOperands || o.Digest != 0
			digests[turn{o.Rank, o.Turn}] = o.Digest
		}
	}
	return does, len(kinds) == 1 && hasOperands
}

// findGoal returns the goal of making a decision come out this way, if it needs a run.
// A comparison like `score > best` must also succeed at every turn of some run, or early stopping hides the later epochs.
// For an estimate, a mask must select everything, even if it has selected something.
func (d *decision) findGoal(outcome, forEstimate bool) (g goal, needed bool) {
	does, may := d.dependsOnValues()
	var ever, always bool
	for _, v := range d.visits {
		if slices.ContainsFunc(v.run.Forced, func(f virtualgpu.Forced) bool { return f.Site == d.Site && f.Outcome == outcome }) {
			return g, false
		}
		if slices.ContainsFunc(v.turns, func(o virtualgpu.Observation) bool { return o.Outcome == outcome }) {
			ever = true
			always = always || !slices.ContainsFunc(v.turns, func(o virtualgpu.Observation) bool { return o.Turn > 0 && o.Outcome != outcome })
		}
	}
	g = goal{Forced: virtualgpu.Forced{Site: d.Site, Outcome: outcome}, place: d.namePlace(), required: !ever, isResult: d.Kind == virtualgpu.Result}
	for _, o := range d.visits[0].turns {
		if o.Turn == 0 {
			g.Digests = append(g.Digests, o.Digest)
		}
	}
	switch {
	case d.Kind == virtualgpu.Layer:
		return g, false
	case d.Kind == virtualgpu.Bucket || d.Kind == virtualgpu.EmptyBucket:
		g.isBucket, g.required = true, !d.hasTurn(func(o virtualgpu.Observation) bool { return o.Kind == virtualgpu.Bucket })
		return g, outcome && !ever && !d.Noise && (does || may && g.required)
	case ever && forEstimate && d.Kind == virtualgpu.Mask:
		return g, outcome && does && !d.Noise && !d.Outcome
	case ever:
		g.From = 1 // the first score must become the best
		return g, does && !d.Noise && !always && d.Kind == virtualgpu.Ordering
	}
	onlyTrueMatters := slices.Contains([]string{virtualgpu.Loop, virtualgpu.Mask, virtualgpu.Guard, virtualgpu.Result}, d.Kind)
	return g, (does || may) && !d.Noise && (outcome || !onlyTrueMatters)
}

func (d *decision) hasTurn(matches func(virtualgpu.Observation) bool) bool {
	return slices.ContainsFunc(d.visits, func(v visit) bool { return slices.ContainsFunc(v.turns, matches) })
}

func (d *decision) namePlace() string { return shortenPath(sandbox.OriginalPath(d.Place)) }

// findMissingResult returns the line of a result that may depend on made-up values and that no run has got,
// or of a layer that never had any input; "" without one.
func findMissingResult(finished []*testRun) string {
	isTrue := func(o virtualgpu.Observation) bool { return o.Outcome }
	for _, d := range listDecisions(finished) {
		does, may := d.dependsOnValues()
		if (d.Kind == virtualgpu.Layer || d.Kind == virtualgpu.Result && (does || may) && !d.Noise) && !d.hasTurn(isTrue) {
			return d.namePlace()
		}
	}
	return ""
}

// forces reports whether a run changes a decision, and does more than look at a result again.
func (r *testRun) forces() bool { return !r.goals[0].isResult }

// planForcedRuns returns the runs that force the outcomes which are still missing. Each repeats a run that reached
// its decision. Goals that find no place wait for the next round, and so do results, which a forced decision may bring about.
// Buckets are filled together, in one run.
func planForcedRuns(finished []*testRun, forEstimate bool) (runs []*testRun) {
	var parents []*testRun
	decisions := listDecisions(finished)
	for _, required := range []bool{true, false} {
		for _, d := range decisions {
			for _, outcome := range []bool{true, false} {
				g, needed := d.findGoal(outcome, forEstimate)
				if !needed || g.required != required || d.Kind == virtualgpu.Result && (forEstimate || slices.ContainsFunc(runs, (*testRun).forces)) {
					continue
				}
				parent, at := d.visits[0].run, -1
				for i, r := range runs {
					if g.isBucket && r.goals[0].isBucket && r.goals[0].required == required && parents[i] == parent {
						at = i
					}
				}
				if at < 0 && len(runs) < maxForcedRuns {
					at, parents = len(runs), append(parents, parent)
					runs = append(runs, &testRun{Test: virtualgpu.Test{Values: parent.Values, Mild: parent.Mild, Forced: slices.Clone(parent.Forced)}})
				}
				for i, r := range runs {
					if required && len(runs) == maxForcedRuns && parents[i] == parent && (at < 0 || len(r.goals) < len(runs[at].goals)) {
						at = i
					}
				}
				if at >= 0 {
					runs[at].goals, runs[at].Forced = append(runs[at].goals, g), append(runs[at].Forced, g.Forced)
				}
			}
		}
	}
	return runs
}
