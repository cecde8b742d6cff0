package envelope

import (
	"cmp"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// eventBudget is how many events a group may replay, summed over its sizes: about 15 seconds of one core.
	eventBudget = 1 << 26
	// Setting up a size costs as much as fewestEvents. usualEvents, about those of ESMFold, stand in for an unknown number.
	fewestEvents, usualEvents = 1 << 13, 1 << 16
	// Under garbage collection, each eventsPerCap events add one more cap to replay.
	eventsPerCap = 1 << 11
	// firstSample is how many sizes of each box are replayed to see whether memory grows smoothly in it.
	firstSample = 48
	// estimatedSizes is the budget of a group without a memory model.
	estimatedSizes = 128
	// smoothScatter is how far the envelope may lie above a boundary where memory counts as growing smoothly.
	smoothScatter = 0.02
)

type size struct{ seqLen, batch int }

// runs is the least that a size needs according to its runs. Unless one of them passed, it may need much more.
type runs struct {
	need   proto.Bytes
	passed bool
}

// point is a size with the largest boundary that runs and replays gave it, or else with an estimate.
type point struct {
	Cell
	replayed, estimated bool
}

// part is a box of sizes, with the points that lie in it.
type part struct {
	domain proto.Domain
	points []point
	// smooth says that a small sample stands for the whole box.
	smooth bool
}

func width(r proto.Range) int { return r[1] - r[0] + 1 }

func area(d proto.Domain) int { return width(d.SeqLen) * width(d.Batch) }

func (p part) complete() bool { return len(p.points) == area(p.domain) }

func (p part) bounds() []fit.Bound {
	bounds := make([]fit.Bound, len(p.points))
	for i, pt := range p.points {
		bounds[i] = fit.Bound{SeqLen: pt.SeqLen, Batch: pt.Batch, Bytes: int64(pt.Boundary)}
	}
	return bounds
}

// survey finds the boundaries of a group's sizes.
type survey struct {
	Group
	settings allocator.Settings
	// rows are the cells that estimates rest on.
	rows rows
	ran  map[size]runs
	// budget is how many more sizes may be replayed.
	budget int
}

func newSurvey(g Group) *survey {
	s := &survey{Group: g, rows: rowsOf(g.Swept), ran: map[size]runs{}}
	s.settings, _ = allocator.SettingsFromEnv(g.Cell.AllocatorEnv()) // nothing is replayed under unknown settings
	for _, c := range slices.Concat(slices.Concat(s.rows...), g.Checks) {
		at := size{c.SeqLen, c.Batch}
		s.ran[at] = runs{max(s.ran[at].need, c.Boundary), true}
		s.Fixed = min(s.Fixed, c.Boundary)
	}
	for _, c := range g.Failed {
		at := size{c.SeqLen, c.Batch}
		s.ran[at] = runs{max(s.ran[at].need, c.Boundary+proto.DefaultStep), s.ran[at].passed}
	}
	switch s.budget = eventBudget / s.costOfSize(); {
	case g.Replay == nil:
		s.budget = estimatedSizes
	case g.Draft:
		s.budget = min(s.budget, firstSample)
	}
	return s
}

// costOfSize returns the work of finding one boundary, in events under the default settings.
func (s *survey) costOfSize() int {
	events := cmp.Or(s.Events, usualEvents)
	switch {
	case s.settings.GCThreshold > 0: // the number of caps to replay grows with the job, to 200 for ESMFold
		events *= min(1+events/eventsPerCap, 16)
	case s.settings.Expandable, s.settings.MaxSplit > 0:
		events += events / 2
	}
	return max(events, fewestEvents)
}

// expectsSmooth reports whether neighbouring sizes usually need about the same. Single sizes stand out where
// large segments are split, which expandable segments and max_split_size_mb prevent, and under garbage collection.
func (s *survey) expectsSmooth(d proto.Domain) bool {
	return s.settings.GCThreshold == 0 && (s.settings.Expandable || s.settings.MaxSplit > 0 || s.isSingleProtein(d) && s.Cell.ChunkSize == 0)
}

// hasSpikes reports whether rare sizes may need much more than any in a sample.
func (s *survey) hasSpikes() bool {
	return s.settings.GCThreshold > 0 || s.Cell.ChunkSize > 0 && !s.settings.Expandable && s.settings.MaxSplit == 0
}

func (s *survey) isSingleProtein(d proto.Domain) bool {
	return s.Cell.Workload.Name == workloads.ESMFold && d.Batch[1] == 1
}

// explore returns the boxes with their points. It replays all sizes if twice the budget is enough for that,
// because a formula then needs no allowance. Otherwise it spends half of the budget, and leaves the rest for the final parts.
func (s *survey) explore(boxes []proto.Domain) (parts []part) {
	sizes := 0
	for _, d := range boxes {
		p := part{domain: d}
		s.sample(&p, firstSample)
		_, scatter, _ := fit.EnvelopeOptions{MaxPower: 3, MeanWeight: 1}.Fit(p.bounds())
		cost := area(d) * s.costOfSize()
		p.smooth = s.expectsSmooth(d) && scatter <= smoothScatter && cost > eventBudget/8
		if s.Replay != nil && !s.Draft && !p.smooth && s.isSingleProtein(d) && s.settings.GCThreshold == 0 && cost <= 8*eventBudget {
			budget := s.budget // most proteins are folded one at a time, so this formula has a budget of its own
			s.sample(&p, area(d))
			s.budget = budget
		}
		if parts = append(parts, p); !p.smooth {
			sizes += area(d) - len(p.points)
		}
	}
	if sizes > 2*s.budget {
		sizes = s.budget / 2
	}
	s.spend(parts, sizes)
	return parts
}

// spend shares a number of replays equally among the parts. What small parts do not need goes to the others.
func (s *survey) spend(parts []part, replays int) {
	var open []*part
	for i := range parts {
		if p := &parts[i]; p.smooth {
			s.sample(p, 0)
		} else {
			open = append(open, p)
		}
	}
	missing := func(p *part) int { return area(p.domain) - len(p.points) }
	slices.SortStableFunc(open, func(a, b *part) int { return missing(a) - missing(b) })
	for i, p := range open {
		n := min(missing(p), max(0, replays)/(len(open)-i))
		s.sample(p, n)
		replays -= n
	}
}

// sample adds to a part the sizes in it that were run, and n sizes more. It always adds the corners.
func (s *survey) sample(p *part, n int) {
	d, seen := p.domain, map[size]bool{}
	for _, pt := range p.points {
		seen[size{pt.SeqLen, pt.Batch}] = true
	}
	var sizes []size
	add := func(at size) {
		if !seen[at] && d.Contains(at.seqLen, at.batch) {
			sizes, seen[at] = append(sizes, at), true
		}
	}
	for at := range s.ran {
		add(at)
	}
	// Sizes that need more come in runs of lengths. The part may hold just the end of such a run.
	edges := min(width(d.Batch), max(2, n/8))
	n += len(seen)
	for i := range 2 * edges {
		add(size{d.SeqLen[i%2], d.Batch[0] + i/2*(width(d.Batch)-1)/max(1, edges-1)})
	}
	// Irrational steps spread the sizes evenly. Whole steps could meet only round lengths, which often need less.
	for i := 1.0; len(seen) < min(n, area(d)); i++ {
		add(size{pick(d.SeqLen, i*math.Phi), pick(d.Batch, i*math.Sqrt2)})
	}
	slices.SortFunc(sizes, func(a, b size) int { return cmp.Or(a.batch-b.batch, a.seqLen-b.seqLen) })
	for _, pt := range s.replayAll(sizes) {
		if at := (size{pt.SeqLen, pt.Batch}); !pt.replayed && !s.ran[at].passed {
			pt.Boundary, pt.estimated = max(pt.Boundary, s.rows.estimate(at, s.Fixed)), true
		}
		p.points = append(p.points, pt)
	}
}

// pick returns the value of a range that the fractional part of x stands for.
func pick(r proto.Range, x float64) int {
	_, fraction := math.Modf(x)
	return r[0] + int(fraction*float64(width(r)))
}

// replayAll returns the points of the sizes, in their order.
func (s *survey) replayAll(sizes []size) []point {
	points := make([]point, len(sizes))
	var workers sync.WaitGroup
	var next atomic.Int64
	for range min(len(sizes), runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(sizes); i = int(next.Add(1)) - 1 {
				points[i] = s.replay(sizes[i])
			}
		})
	}
	workers.Wait()
	s.budget -= len(sizes)
	return points
}

func (s *survey) replay(at size) point {
	var boundary proto.Bytes
	if s.Replay != nil {
		boundary = s.Replay(at.seqLen, at.batch)
	}
	return point{Cell: Cell{at.seqLen, at.batch, max(boundary, s.ran[at].need)}, replayed: boundary > 0}
}
