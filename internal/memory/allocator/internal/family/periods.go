package family

import "slices"

// period says which steps of a loop do more than the others, as when every tenth one computes a metric.
// The zero value marks no step.
type period struct {
	// The steps whose number leaves the remainder At when it is divided by Every are marked.
	Every int `json:"every"`
	At    int `json:"at"`
	// AcrossPasses says that the numbers go on from one epoch to the next.
	AcrossPasses bool `json:"across_passes,omitempty"`
}

// stepNumber counts the steps before one: those of its pass, and those of its loop in all passes.
type stepNumber struct{ inPass, inLoop int }

func (n stepNumber) plus(steps int) stepNumber { return stepNumber{n.inPass + steps, n.inLoop + steps} }

// numberFirstStep returns the number of the step that begins a pass.
func (e *epochs) numberFirstStep(pass int, plans []passPlan) (n stepNumber) {
	for earlier, plan := range plans[:pass] {
		if e.passes[earlier].Loop == e.passes[pass].Loop {
			n.inLoop += plan.steps
		}
	}
	return n
}

func (p period) count(n stepNumber) int {
	if p.AcrossPasses {
		return n.inLoop
	}
	return n.inPass
}

func (p period) marks(n stepNumber) bool { return p.Every > 0 && p.count(n)%p.Every == p.At }

func (p period) isValid() bool {
	inRange := 0 <= p.At && p.At < p.Every && p.Every <= maxSteps
	return inRange || p == period{}
}

// turn is a recorded step of full size, which another of that size follows.
type turn struct {
	number     stepNumber
	operations int
}

// roleInRun names turns that are alike unless the job has a period.
type roleInRun struct {
	role int
	run  cell
}

// learnPeriods gives each pass the period of its loop, and reports whether any has one.
func (f *epochsFitter) learnPeriods() (found bool) {
	longer := map[int][]stepNumber{}
	plain := map[int][]stepNumber{}
	for key, turns := range f.turns {
		fewest := slices.MinFunc(turns, func(a, b turn) int { return a.operations - b.operations }).operations
		if !slices.ContainsFunc(turns, func(t turn) bool { return t.operations > fewest }) {
			continue // they may all be marked, or none
		}
		loop := f.roles[key.role].Loop
		for _, t := range turns {
			if t.operations > fewest {
				longer[loop] = append(longer[loop], t.number)
			} else {
				plain[loop] = append(plain[loop], t.number)
			}
		}
	}
	for i := range f.passes {
		pass := &f.passes[i]
		pass.Period = findPeriod(longer[pass.Loop], plain[pass.Loop])
		found = found || pass.Period != period{}
	}
	return found
}

// findPeriod returns the shortest period that marks all longer steps and no plain one, or the zero period.
func findPeriod(longer, plain []stepNumber) period {
	if len(longer) == 0 {
		return period{}
	}
	last := slices.MaxFunc(slices.Concat(longer, plain), func(a, b stepNumber) int { return a.inLoop - b.inLoop })
	for _, acrossPasses := range []bool{false, true} {
		for every := 2; every <= last.inLoop+1; every++ {
			p := period{Every: every, AcrossPasses: acrossPasses}
			p.At = p.count(longer[0]) % every
			isMissed := func(n stepNumber) bool { return !p.marks(n) }
			if !slices.ContainsFunc(longer, isMissed) && !slices.ContainsFunc(plain, p.marks) {
				return p
			}
		}
	}
	return period{}
}
