package caching

import (
	"cmp"
	"math"
	"slices"
)

// sampler maps the quotas in order of importance, until its budget is spent.
//
// Each replay proves the outcome of a whole interval of quotas (see gate). The sampler
// first bisects to the edge above the highest failure that it knows. Fail bands are
// most likely close to that edge, and so is the recommended cap. So every second replay
// fills the lowest gap within 2 % above it, and the others fill all gaps evenly on a
// logarithmic scale of their distance from it.
type sampler struct {
	*sweeper
	budget Budget

	failing int64      // highest quota that is known to fail
	known   []Interval // in the order of their replay
	gaps    []Band     // quotas with an unknown outcome, ascending
}

// newSampler goes on from a sweeper that has begun.
func newSampler(begun *sweeper, budget Budget) *sampler {
	s := &sampler{sweeper: begun, budget: budget}
	step := s.o.Step
	highest := s.ceiling()
	if highest == 0 || highest >= s.top {
		highest = s.top - step
		s.known = []Interval{{From: s.top, To: math.MaxInt64, Pass: true, PeakReserved: s.result.Uncapped.PeakReserved}}
	}
	if s.safe <= highest { // below top, a quota may retry
		safe := Interval{From: s.safe, To: highest + step, Pass: true, Retries: 1, PeakReserved: s.safe}
		s.known = append(s.known, safe)
		highest = s.safe - step
	}
	bottom := upTo(s.floor, step)
	s.failing = bottom - step
	if bottom <= highest {
		s.gaps = []Band{{From: bottom, To: highest}}
	}
	return s
}

func (s *sampler) sample() (SearchResult, error) {
	defer s.release()
	for len(s.gaps) > 0 && !s.meter.over() {
		gap, atEdge := s.nextGap()
		if !atEdge && s.result.Replays >= s.budget.Replays && s.meter.work >= opSteps*s.budget.Ops {
			gap = slices.IndexFunc(s.gaps, s.mustVerify)
		}
		if gap < 0 {
			break
		}
		s.fill(gap)
	}
	s.summarize()
	return s.conclude(s.gaps)
}

// conclude returns the map so far. It tries the other layouts only at the boundary.
func (s *sweeper) conclude(skipped []Band) (SearchResult, error) {
	s.result.Steps = s.steps
	s.result.LayoutSensitive = s.decided && !s.o.OneLayout && !s.result.AboveDevice && s.edgeDependsOnLayout()
	if s.meter.over() {
		return SearchResult{}, s.meter.gaveUp("to search the quotas")
	}
	return SearchResult{SweepResult: s.result, Skipped: skipped}, nil
}

// mustVerify reports whether Budget.Verify asks for a gap to be filled.
func (s *sampler) mustVerify(gap Band) bool {
	if gap.From < s.failing {
		return s.budget.Verify > 0 && !s.o.BoundaryOnly
	}
	return float64(gap.From) <= (1+s.budget.Verify)*float64(s.failing)
}

// nearEdge is the distance from the edge within which all quotas count about the same.
func (s *sampler) nearEdge() float64 { return float64(s.o.Step) + float64(s.floor)/50 }

// distance is a quota's position on the sampler's logarithmic scale.
func (s *sampler) distance(quota int64) float64 {
	return math.Log(math.Abs(float64(quota-s.failing)) + s.nearEdge())
}

// nextGap returns the gap to fill next, and whether it lies directly above the highest
// failure.
func (s *sampler) nextGap() (index int, atEdge bool) {
	widest := -1.0
	for i, g := range s.gaps {
		if g.From == s.failing+s.o.Step {
			return i, true
		}
		if s.result.Replays%2 == 0 && g.From > s.failing && float64(g.From-s.failing) < s.nearEdge() {
			return i, false
		}
		width := math.Abs(s.distance(g.To+s.o.Step) - s.distance(g.From))
		switch {
		case g.To < s.failing: // it can only change the lowest pass
			width /= 8
		case g.From > s.failing+s.failing/2:
			width /= 4
		}
		if width > widest {
			index, widest = i, width
		}
	}
	return index, false
}

// fill replays a quota in the middle of a gap, and takes its interval out of the gap.
func (s *sampler) fill(index int) {
	g, step := s.gaps[index], s.o.Step
	quota := (g.From + g.To) / 2
	switch {
	case len(s.known) == 0: // the largest quota decides AboveDevice
		quota = g.To
	case g.From > s.failing:
		quota = s.failing + int64(math.Exp((s.distance(g.From)+s.distance(g.To))/2)-s.nearEdge())
	}
	quota = min(max(quota/step*step, g.From), g.To)

	collects := s.o.Kind == SweepCap && s.o.Settings.collects() // a higher quota may then take another path sooner
	r := s.replay(max(quota-s.overhead(), 1))
	v := Interval{From: max(s.lowest(quota), g.From), To: quota + step, Pass: !r.OOM, Retries: r.Retries, PeakReserved: r.PeakReserved}
	if !collects {
		v.To = min(max(v.To, s.quotaUp(s.run.a.gate.refused)), g.To+step)
	}
	s.known = append(s.known, v)
	if r.OOM {
		s.failing = max(s.failing, v.To-step)
	}
	rest := []Band{{From: g.From, To: v.From - step}, {From: v.To, To: g.To}}
	s.gaps = slices.Replace(s.gaps, index, index+1, slices.DeleteFunc(rest, func(b Band) bool { return b.From > b.To })...)
}

// summarize derives the edges from the known intervals.
func (s *sampler) summarize() {
	slices.SortFunc(s.known, func(a, b Interval) int { return cmp.Compare(b.From, a.From) })
	for i, v := range s.known {
		if i > 0 && v.To != s.last {
			s.retried = true // a quota in the gap may retry
		}
		s.last = v.To
		s.note(v.From, ReplayResult{OOM: !v.Pass, Retries: v.Retries, PeakReserved: v.PeakReserved})
	}
	s.finish(s.top)
}

// edgeDependsOnLayout reports whether other addresses change the outcome at the
// boundary or one step below it.
func (s *sweeper) edgeDependsOnLayout() bool {
	for _, layout := range otherLayouts {
		other := forks{sweeps: s.sweeps, layout: layout, decided: true, proven: safeLimits{noQuota, noQuota}}
		limit := s.result.Boundary - s.overhead()
		if other.replay(limit).OOM || limit-s.o.Step >= max(s.least, 1) && !other.replay(limit-s.o.Step).OOM {
			return true
		}
	}
	return false
}
