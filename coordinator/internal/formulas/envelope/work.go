package envelope

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Work is counted in replayed events, of which a core does about 2^25 in a second.
const (
	// replaysPerSize is how many replays of the job each size of the range adds to the budget. Under the default
	// settings, a search of our recordings costs 2 to 14. Under others it can cost 50.
	replaysPerSize = 16
	// The events of an exact model include the repeats that a replay skips, so a search costs only 2 to 5 times those.
	replaysPerExactSize = 8
	// The budget lies between leastWork and mostWork.
	leastWork, mostWork = 1 << 28, 1 << 31
	// replaysPerLongSize gives a long recording more, for each of its fewestSizes. Floors keep those searches short.
	replaysPerLongSize = 4
	// One part in climbShare is kept for climbing, because the margins of a sample count on that.
	climbShare = 5
)

// workBudget limits what the replays of a fit really cost, which the allocator's settings can make far more than the
// survey has planned. It counts work instead of time, so that every machine stops at the same size.
type workBudget struct {
	// left may be negative: a search is never cut short, and each part gets a few sizes in any case.
	left int64
	// forClimbs is not part of left yet.
	forClimbs int64
	// ranOut says that a sample lacks sizes that were planned.
	ranOut bool
}

// newWorkBudget returns a budget that depends on the job and its range, but not on the allocator's settings.
func newWorkBudget(g Group, isExact bool) workBudget {
	events := max(g.Events, fewestEvents)
	replays := float64(replaysPerSize)
	if isExact {
		replays = replaysPerExactSize
	}
	usual := int64(min(max(replays*g.countSizes()*float64(events), leastWork), mostWork))
	total := max(usual, replaysPerLongSize*min(fewestSizes*int64(events), mostEvents))
	return workBudget{left: total - total/climbShare, forClimbs: total / climbShare}
}

// beginClimb gives one of so many parts its share of the work for climbing.
func (w *workBudget) beginClimb(parts int) { w.left = max(0, w.left) + w.forClimbs/int64(parts) }

// addPoints finds some sizes, as far as the budget allows, and adds each to the part that it lies in. If the work runs
// out, all parts lose about the same share of their sizes.
func (s *survey) addPoints(sizes []Size, parts ...*part) {
	slices.SortFunc(sizes, compareTurns)
	var needed, others []Size
	for _, p := range parts {
		first, rest := s.separateNeeded(p, sizes)
		needed = append(needed, first...)
		others = append(others, rest...)
	}
	slices.SortFunc(others, compareTurns)
	points := s.findAll(slices.Concat(needed, others), len(needed), s.find)
	s.work.ranOut = s.work.ranOut || len(points) < len(sizes)

	points = lists.Keep(points, func(pt point) bool { return pt.boundary > 0 })
	slices.SortFunc(points, func(a, b point) int { return a.Size.Compare(b.Size) })
	for _, p := range parts {
		p.points = append(p.points, part{points: points}.within(p.domain).points...)
	}
}

// separateNeeded returns the sizes in a part's domain. Needed are those that it gets whatever they cost: those that
// were run, its corners, and enough others to have fewestPoints that were not run.
func (s *survey) separateNeeded(p *part, sizes []Size) (needed, others []Size) {
	wasRun := func(at Size) bool {
		_, found := s.ran[at]
		return found
	}
	sampled := len(lists.Keep(p.points, func(pt point) bool { return !wasRun(pt.Size) }))
	for _, at := range sizes {
		isCorner := slices.Contains(p.domain.SeqLen[:], at.SeqLen) && slices.Contains(p.domain.Batch[:], at.Batch)
		switch {
		case !p.domain.Contains(at.SeqLen, at.Batch):
		case wasRun(at):
			needed = append(needed, at)
		case isCorner, sampled < fewestPoints:
			needed = append(needed, at)
			sampled++
		default:
			others = append(others, at)
		}
	}
	return needed, others
}

// compareTurns orders sizes so that those up to any place are spread over the range.
func compareTurns(a, b Size) int {
	turnOf := func(at Size) float64 {
		_, fraction := math.Modf(float64(at.SeqLen)*math.Phi + float64(at.Batch)*math.Sqrt2)
		return fraction
	}
	return cmp.Or(cmp.Compare(turnOf(a), turnOf(b)), a.Compare(b))
}

// findAll returns the points of the sizes in their order, up to the one that spends the budget, but at least the first
// needed ones. What other workers have found beyond that is dropped, so their number and speed change nothing.
func (s *survey) findAll(sizes []Size, needed int, find func(Size) point) []point {
	points := make([]point, len(sizes))
	var next, spent atomic.Int64
	runWorkers(min(len(sizes), runtime.GOMAXPROCS(0)), func() (more bool) {
		isSpent := spent.Load() >= s.work.left && int(next.Load()) >= needed
		if isSpent || s.stopped() {
			return false
		}
		i := int(next.Add(1)) - 1
		if i >= len(sizes) {
			return false
		}
		points[i] = find(sizes[i])
		spent.Add(points[i].work)
		return true
	})
	kept := 0
	for kept < len(points) && (kept < needed || s.work.left > 0) {
		s.work.left -= points[kept].work
		kept++
	}
	s.budget -= kept
	return points[:kept]
}

// runWorkers calls step on n goroutines, each until it returns false. A panic in one ends all, and is raised again in
// the caller, who may recover.
func runWorkers(n int, step func() (more bool)) {
	var workers sync.WaitGroup
	var panicked atomic.Pointer[string]
	for range n {
		workers.Go(func() {
			defer func() {
				if value := recover(); value != nil {
					panicked.CompareAndSwap(nil, new(fmt.Sprintf("%v\n%s", value, debug.Stack())))
				}
			}()
			for more := true; more && panicked.Load() == nil; {
				more = step()
			}
		})
	}
	workers.Wait()
	if panicked.Load() != nil {
		panic(*panicked.Load())
	}
}
