package jumps

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
)

// A jump counts from one part in leastShare of the peak, and from leastJump bytes. The workspaces of kernels come and
// go by less, and a model that covers a smaller jump wastes less than its margins do.
const (
	leastShare = 25
	leastJump  = 32 << 20
)

// mostUnconfirmed is how many runs may each seem to have a side of their own, as the first few of a job with buckets
// do. If there are more, and they are the majority, the job is taken to vary from run to run.
const mostUnconfirmed = 6

// Least returns the smallest jump that counts, for a run with some peak.
func Least(peak int64) int64 { return max(leastJump, peak/leastShare) }

// Job is what Split needs to know.
type Job struct {
	// Runs have different sizes.
	Runs    []Run
	Padding Padding
	// Unexplained returns how many bytes at the peak of one run are in tensors that some others lack, or whose sizes in
	// them follow no formula.
	Unexplained func(run Size, others []Size) int64
	// HasLoop says that the number of tensors follows the input. Many of them are then unexplained without any jump.
	HasLoop bool
}

// IsSmooth reports whether one curve fits the peaks of all runs.
func IsSmooth(runs []Run, padding Padding) bool {
	_, fits := findCurve(runs, listTerms(runs, padding), Run.tolerance)
	return fits
}

// FindSteps returns a padding with which one curve fits the peaks of all runs, or zero. It finds the steps of a job
// that pads no tensor, such as one that loops over chunks of its input. areHigh says that some step counts as a jump.
func FindSteps(runs []Run) (_ Padding, areHigh bool) {
	const spareRuns = 4 // so many paddings are tried that fewer could fit by chance
	for _, p := range ListPaddings(runs) {
		steps := lists.Distinct(runs, func(r Run) int { return p.Apply(r.SeqLen) })
		if len(steps) < FewestSteps {
			continue
		}
		c, fits := findCurve(runs, listTerms(runs, p), Run.tolerance)
		if fits && len(c.terms)+spareRuns <= len(runs) {
			return p, HasHighStep(p, runs, c.at)
		}
	}
	return Padding{}, false
}

// stretch is a row of runs that one curve fits.
type stretch struct {
	runs []Run
	curve
	// isAlike says that there are several runs, and that the tensors of each explain those of the next.
	isAlike bool
}

// isConfirmed reports whether it can be no coincidence that the runs fit together.
func (s stretch) isConfirmed() bool { return s.isAlike || len(s.runs) > len(s.terms) }

// cost is how many numbers it takes to describe the stretch: its beginning, and its terms. Runs that may fit together
// by coincidence cost a little more. A single one costs a little less, so that it does not take runs which fit another
// stretch too: the last runs of two steps often lie on one line, and together they would hide the jump between them.
func (s stretch) cost() float64 {
	switch {
	case len(s.runs) == 1:
		return 1.875
	case s.isAlike:
		return 2
	case s.isConfirmed():
		return 1 + float64(len(s.terms))
	}
	return 1.5 + float64(len(s.terms))
}

// Split divides a job's runs into sides. It returns one side if it finds no jump, if the peaks are erratic, or if no
// one order divides them.
//
// It looks for the simplest description of the peaks as a row of curves, in the order of the length, of the tokens or
// of the batch size. One curve also ends where the peak moves to another phase of the job, so the tensors decide
// whether such a place is a jump.
func Split(job Job) [][]Size {
	s := splitter{Job: job, terms: listTerms(job.Runs, job.Padding), alike: map[[2]Size]bool{}}
	s.noise = findNoise(job.Runs)
	var best []stretch
	lowest := math.Inf(1)
	for _, key := range []func(Size) int{
		func(s Size) int { return s.SeqLen },
		func(s Size) int { return s.SeqLen * s.Batch },
		func(s Size) int { return s.Batch },
	} {
		if stretches, cost := s.divide(key); cost < lowest {
			best = stretches
			lowest = cost
		}
	}
	var sides [][]Size
	best = s.absorbSpikes(best)
	for i, next := range best {
		if i == 0 || s.isJump(best[i-1], next) {
			sides = append(sides, nil)
		}
		sides[len(sides)-1] = append(sides[len(sides)-1], sizesOf(next.runs)...)
	}
	isErratic := len(sides) > jumpmap.MostSides || countUnconfirmed(best) > max(mostUnconfirmed, len(job.Runs)/2)
	if len(sides) == 0 || isErratic {
		return [][]Size{sizesOf(job.Runs)}
	}
	return sides
}

func sizesOf(runs []Run) []Size { return lists.Map(runs, func(r Run) Size { return r.Size }) }

func countUnconfirmed(stretches []stretch) (runs int) {
	for _, s := range stretches {
		if !s.isConfirmed() {
			runs += len(s.runs)
		}
	}
	return runs
}

type splitter struct {
	Job
	terms []term
	noise int64
	// alike remembers the answers of areAlike.
	alike map[[2]Size]bool
}

// divide sorts the runs by a key, and returns the cheapest stretches. Runs with equal keys stay together. The cost is
// infinite if that is not possible.
func (s splitter) divide(key func(Size) int) (_ []stretch, cost float64) {
	runs := slices.SortedFunc(slices.Values(s.Runs), func(a, b Run) int {
		return cmp.Or(cmp.Compare(key(a.Size), key(b.Size)), a.SeqLen-b.SeqLen, a.Batch-b.Batch)
	})
	// These are indexed by the number of runs that have been divided.
	costs := slices.Repeat([]float64{math.Inf(1)}, len(runs)+1)
	costs[0] = 0
	best := make([][]stretch, len(runs)+1)
	for from := range runs {
		if math.IsInf(costs[from], 1) {
			continue
		}
		for _, next := range s.listStretches(runs[from:]) {
			end := from + len(next.runs)
			mayEnd := end == len(runs) || key(runs[end].Size) > key(runs[end-1].Size)
			if mayEnd && costs[from]+next.cost() < costs[end] {
				costs[end] = costs[from] + next.cost()
				best[end] = append(slices.Clip(best[from]), next)
			}
		}
	}
	return best[len(runs)], costs[len(runs)]
}

// listStretches returns all that begin with the first of some runs, the shortest first.
func (s splitter) listStretches(runs []Run) (stretches []stretch) {
	var last stretch
	for end := 1; end <= len(runs); end++ {
		next := stretch{runs: runs[:end], curve: last.curve}
		fits := next.fits(next.runs, Run.tolerance)
		if !fits {
			next.curve, fits = findCurve(next.runs, s.terms, Run.tolerance)
		}
		if !fits {
			break
		}
		next.isAlike = (end == 2 || last.isAlike) && s.areAlike(runs[end-2], runs[end-1])
		stretches = append(stretches, next)
		last = next
	}
	return stretches
}

// areAlike reports whether the tensors of two runs explain each other's peaks.
func (s splitter) areAlike(a, b Run) bool {
	pair := [2]Size{a.Size, b.Size}
	if _, isKnown := s.alike[pair]; !isKnown {
		explains := func(run, other Run) bool {
			return float64(s.Unexplained(run.Size, []Size{other.Size})) <= 2*run.tolerance()
		}
		s.alike[pair] = explains(a, b) && explains(b, a)
	}
	return s.alike[pair]
}

// absorbSpikes joins two stretches that fit one curve, with an unconfirmed one between them. That may be noise, and the
// model of a side covers it up to the next recordings.
func (s splitter) absorbSpikes(stretches []stretch) []stretch {
	for i := 1; i+1 < len(stretches); i++ {
		before := stretches[i-1]
		after := stretches[i+1]
		around := stretch{runs: slices.Concat(before.runs, after.runs)}
		var fits bool
		around.curve, fits = findCurve(around.runs, s.terms, Run.tolerance)
		continues := len(around.terms) <= max(len(before.terms), len(after.terms), 2)
		isOneCurve := fits && continues && around.isConfirmed()
		if stretches[i].isConfirmed() || !isOneCurve {
			continue
		}
		around.runs = slices.Concat(before.runs, stretches[i].runs, after.runs)
		stretches = slices.Replace(stretches, i-1, i+2, around)
		i--
	}
	return stretches
}

// isJump reports whether the job changes between two neighbouring stretches.
func (s splitter) isJump(lower, upper stretch) bool {
	if meet(lower.runs, upper.runs) {
		return false
	}
	const nearest = 2 // further away, the error of a curve may pass for a jump
	above := upper.runs[:min(nearest, len(upper.runs))]
	below := lower.runs[max(0, len(lower.runs)-nearest):]
	areNoPhases := !s.mayBePhase(lower, above) || !s.mayBePhase(upper, below)
	both := slices.Concat(lower.runs, upper.runs)
	if s.HasLoop { // only the peaks can tell, and each turn of the loop is a small step in them
		_, isRoughlySmooth := findCurve(both, s.terms, Run.roughTolerance)
		return areNoPhases && !isRoughlySmooth
	}
	isUnexplained := func(r Run) bool { return s.Unexplained(r.Size, sizesOf(both)) >= s.least(r.Peak) }
	return areNoPhases || isUnexplained(lower.runs[len(lower.runs)-1]) || isUnexplained(upper.runs[0])
}

// meet reports whether two rows of runs come close to each other in length, and have the same peak wherever they do.
func meet(lower, upper []Run) (areClose bool) {
	const closeRatio = 1.02
	for _, a := range lower {
		for _, b := range upper {
			ratio := float64(b.SeqLen) / float64(a.SeqLen)
			if a.Batch != b.Batch || ratio > closeRatio {
				continue
			}
			growth := float64(float64(a.Peak) * (float64(ratio*ratio) - 1))
			if math.Abs(float64(b.Peak-a.Peak)) > growth+a.tolerance() {
				return false
			}
			areClose = true
		}
	}
	return areClose
}

// mayBePhase reports whether a stretch may show the peak of a phase that other runs have too. None of them can then
// have needed less than that phase does.
func (s splitter) mayBePhase(phase stretch, others []Run) bool {
	return !slices.ContainsFunc(others, func(other Run) bool {
		var least float64
		if phase.isAlike || len(phase.runs) > len(phase.terms)+1 {
			least = phase.at(other.Size)
		}
		for _, r := range phase.runs {
			if r.IsAtMost(other.Size) {
				least = max(least, float64(r.Peak))
			}
		}
		return least > float64(other.Peak+s.least(other.Peak))
	})
}
