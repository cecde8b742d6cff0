package envelope

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

const (
	// mostNeeds is how many sizes that were not run a group's formulas return.
	mostNeeds = 256
	// touchingPoints is how many of a formula's closest sizes go before all others. So many can decide its terms.
	touchingPoints = 4
	// exactAtOnce is how many sizes get their exact boundary before the formulas are fitted again.
	exactAtOnce = 16
)

// candidate is a size that was not run, with its place among the others.
type candidate struct {
	*point
	// room is the formula's cap for the size, divided by its quota's.
	room float64
	// turn is 0 for a formula's closest size, and rises with the number of closer ones in the same gap.
	turn int
}

// gap names the sizes between two neighbouring swept lengths and two neighbouring swept batch sizes.
type gap struct{ length, batch int }

// rankClosest returns up to mostNeeds of the points that keep accepts, without those that were run. First come the
// closest few of each formula. Then the gaps of all formulas take turns, each with its closest remaining size.
func (s *survey) rankClosest(caps []Formula, parts []part, keep func(*point) bool) (ranked []candidate) {
	lengths := lists.Distinct(s.Swept, func(at Size) int { return at.SeqLen })
	batches := lists.Distinct(s.Swept, func(at Size) int { return at.Batch })
	for _, f := range caps {
		taken := map[gap]int{}
		for i, c := range s.listCandidates(f, parts, keep) {
			var in gap
			in.length, _ = slices.BinarySearch(lengths, c.SeqLen)
			in.batch, _ = slices.BinarySearch(batches, c.Batch)
			c.turn = i
			if i >= touchingPoints {
				c.turn = touchingPoints + taken[in]
			}
			taken[in]++
			ranked = append(ranked, c)
		}
	}
	slices.SortFunc(ranked, func(a, b candidate) int { return cmp.Or(a.turn-b.turn, compareRoom(a, b)) })
	return ranked[:min(len(ranked), mostNeeds)]
}

// listCandidates returns the points in a formula's domain that were not run and that keep accepts, closest first.
func (s *survey) listCandidates(f Formula, parts []part, keep func(*point) bool) (candidates []candidate) {
	for _, p := range parts {
		if !p.domain.Contains(f.Domain.SeqLen[0], f.Domain.Batch[0]) {
			continue
		}
		for i := range p.points {
			pt := &p.points[i]
			_, wasRun := s.ran[pt.Size]
			if !wasRun && keep(pt) && f.Domain.Contains(pt.SeqLen, pt.Batch) {
				room := float64(f.Bytes(pt.SeqLen, pt.Batch)) / float64(pt.cap)
				candidates = append(candidates, candidate{point: pt, room: room})
			}
		}
	}
	slices.SortFunc(candidates, compareRoom)
	return candidates
}

func compareRoom(a, b candidate) int {
	return cmp.Or(cmp.Compare(a.room, b.room), a.Size.Compare(b.Size))
}

// makeClosestExact replaces floors and screened results by exact boundaries, at the sizes that lie closest to their
// formula. That moves the formulas, so it works in rounds. The first has the closest size of each, whatever it costs.
func (s *survey) makeClosestExact(parts []part, shape fit.EnvelopeOptions) {
	isInexact := func(c candidate) bool { return !c.exact }
	left := len(parts)
	if !s.Draft {
		left = max(left, eventBudget/16/s.costOfSize())
	}
	for needed := len(parts); left > 0 && !s.stopped(); needed = 0 {
		caps := lists.Map(parts, func(p part) Formula {
			f, _ := s.fitCap(p, shape)
			return f
		})
		inexact := lists.Keep(s.rankClosest(caps, parts, func(*point) bool { return true }), isInexact)
		inexact = inexact[:min(len(inexact), left, max(len(parts), exactAtOnce))]
		sizes := lists.Map(inexact, func(c candidate) Size { return c.Size })
		exact := s.findAll(sizes, needed, s.findExact)
		if len(exact) == 0 {
			return
		}
		for i, found := range exact {
			if found.boundary <= 0 { // the fit was stopped, or the model could not be read
				return
			}
			*inexact[i].point = found
		}
		left -= len(inexact)
	}
}

// addNeeds sets Needs of each formula for the cap.
func (s *survey) addNeeds(caps []Formula, parts []part) {
	points := lists.Keep(slices.Collect(maps.Values(s.ran)), func(pt point) bool { return pt.cap > 0 })
	for _, c := range s.rankClosest(caps, parts, func(pt *point) bool { return pt.exact }) {
		points = append(points, *c.point)
	}
	slices.SortFunc(points, func(a, b point) int { return a.Size.Compare(b.Size) })
	for i, f := range caps {
		inside := part{points: points}.within(f.Domain).points
		caps[i].Needs = lists.Map(inside, func(pt point) Point { return Point{pt.Size, pt.evidence} })
	}
}
