package envelope

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// eventBudget is how many events a group may replay, summed over its sizes: a few seconds of one core.
	eventBudget = 1 << 26
	// A long recording costs time instead of memory: it gets fewestSizes, up to a few minutes' worth of events.
	fewestSizes, mostEvents = 640, 1 << 31
	// firstEvents is the budget of a box's first sample, which is all that a draft has. It allows at least fewestPoints.
	firstEvents = 1 << 22
	// budgetsForAll is how many budgets a group may take to replay every size. A job known to be smooth gains less, and gets half.
	budgetsForAll = 4
	// Setting up a size costs as much as fewestEvents.
	fewestEvents = 1 << 13
	// Under garbage collection, each eventsPerCap events add one more cap to replay.
	eventsPerCap = 1 << 11
	// firstSample is how many sizes of each box are replayed to see whether memory grows smoothly in it.
	firstSample = 48
	// Each round of check runs makes a draft, and jumps cut it into many boxes. Those share mostInDraft sizes.
	fewestInDraft, mostInDraft = 8, 4 * firstSample
	// A job with uneven steps gets only fewestSizes and mostWithUnevenSteps formulas. More would cost several times
	// the work, and save little beside the margin for those steps.
	mostWithUnevenSteps = 3
	// climbs is how many rounds of neighbours are added to a sample.
	climbs = 4
	// estimatedSizes is the budget of a group without a memory model. Each final part without one gets as many more.
	estimatedSizes = 128
	// smoothScatter is how far the envelope may lie above a boundary where memory counts as growing smoothly.
	smoothScatter = 0.02
)

// survey finds the boundaries of a group's sizes.
type survey struct {
	Group
	settings allocator.Settings
	traits   esmfold.Traits
	// budget is how many more sizes may be replayed, going by an estimate of their cost. work counts the real cost.
	budget int
	work   workBudget
	// mostParts is how many formulas there may be for one target.
	mostParts int
	// ran has the points of the sizes that were run.
	ran map[Size]point
	// floors are what setFloors has found.
	floors []proto.Coefficients
	// screens is passed to Find. fillsSamples says that every final part gets a full sample, whatever the budget.
	screens, fillsSamples bool
}

func newSurvey(g Group) *survey {
	s := &survey{Group: g, traits: esmfold.TraitsOf(g.Cell.Workload.Name), mostParts: mostFormulas}
	s.work = newWorkBudget(g, s.traits.ExactModel)
	ran := map[Size]point{}
	for _, at := range slices.Concat(g.Swept, g.Others) {
		if _, found := ran[at]; !found {
			pt := s.find(at)
			pt.work = 0 // every sample gets it for nothing
			ran[at] = pt
		}
	}
	s.ran = ran
	s.settings, _ = allocator.SettingsFromEnv(g.Cell.AllocatorEnv()) // nothing is replayed under unknown settings
	if s.settings.Expandable {
		s.settings.GCThreshold = 0 // such segments are never collected
	}
	switch cost := s.costOfSize(); {
	case g.Events == 0:
		s.budget = estimatedSizes
	case g.Draft:
		s.budget = min(eventBudget/cost, firstSample)
	case s.traits.ExactModel || s.hasSpikes(): // the first is known to be smooth, and more sizes do not lower the other's allowance
		s.budget = eventBudget / cost
	default:
		s.budget = max(eventBudget/cost, min(fewestSizes, mostEvents/cost))
		s.fillsSamples = s.budget >= fewestSizes
	}
	if g.HasUnevenSteps {
		s.budget = min(s.budget, fewestSizes)
		s.mostParts = mostWithUnevenSteps
	}
	return s
}

func (s *survey) stopped() bool { return s.Stop != nil && s.Stop() }

// costOfSize returns the work of finding one boundary, in events under the default settings.
func (s *survey) costOfSize() int {
	events := s.Events
	switch {
	case s.settings.GCThreshold > 0: // the number of caps to replay grows with the job, to 200 for ESMFold
		events *= min(1+events/eventsPerCap, 16)
	case s.settings.Expandable, s.settings.MaxSplit > 0:
		events += events / 2
	}
	return max(events, fewestEvents)
}

// costOfAll is costOfSize for every size of a domain, which may be more than an int holds.
func (s *survey) costOfAll(d proto.Domain) float64 { return float64(area(d)) * float64(s.costOfSize()) }

// expectsSmooth reports whether neighbouring sizes usually need about the same. Single sizes stand out where
// large segments are split, which expandable segments and max_split_size_mb prevent, and under garbage collection.
func (s *survey) expectsSmooth(d proto.Domain) bool {
	return s.settings.GCThreshold == 0 && (s.settings.Expandable || s.settings.MaxSplit > 0 || s.traits.SmoothWithoutChunks && d.Batch[1] == 1 && s.Cell.ChunkSize == 0)
}

// hasSpikes reports whether rare sizes may need much more than any in a sample.
func (s *survey) hasSpikes() bool {
	return s.settings.GCThreshold > 0 || s.Cell.ChunkSize > 0 && !s.settings.Expandable && s.settings.MaxSplit == 0
}

// isMostUsed reports whether a domain is the one that most users of the workload need.
func (s *survey) isMostUsed(d proto.Domain) bool { return s.traits.MostlyBatchOne && d.Batch[1] == 1 }

// explore returns the boxes with their points. It replays all sizes if a few budgets are enough for that,
// because a formula then needs no allowance and misses no spike. Otherwise it spends most of the budget,
// and leaves the rest for the final parts.
func (s *survey) explore(boxes []proto.Domain) (parts []part) {
	parts = s.sampleFirst(boxes)
	isRough := hasOnlyRoughReplays(parts, s.ran)
	if isRough { // more sizes would not lower their allowance
		s.budget = min(s.budget, fullSample)
		s.fillsSamples = false
	}
	sizes := 0
	for i := range parts {
		p, d := &parts[i], parts[i].domain
		hasSpikes := !p.smooth && s.settings.GCThreshold == 0
		mayReplay := s.Events > 0 && !s.Draft
		isWorthAll := s.isMostUsed(d) && s.costOfAll(d) <= 8*eventBudget
		if mayReplay && hasSpikes && isWorthAll {
			budget := s.budget // this formula has a budget of its own
			s.sample(p, area(d))
			s.budget = budget
		}
		if !p.smooth {
			sizes += area(d) - len(p.points)
		}
	}
	budgets := budgetsForAll
	if s.traits.SmoothWithoutChunks && !s.hasSpikes() {
		budgets /= 2
	}
	affordable := budgets * s.budget
	if !s.Draft && s.Events > 0 && !isRough {
		affordable = max(budgets*(eventBudget/s.costOfSize()), 2*s.budget)
	}
	if s.HasUnevenSteps {
		affordable = 2 * s.budget
	}
	if sizes > affordable {
		sizes, s.screens = s.budget*3/4, true
	}
	s.spend(parts, sizes)
	return parts
}

// sampleFirst returns the boxes with a small sample of exact boundaries, and sets the floors from them.
// A draft's floors come from the sizes that were run. It needs none for an exact model, which has one scenario, and
// the finished fit then finds the same sample cached.
func (s *survey) sampleFirst(boxes []proto.Domain) (parts []part) {
	if s.Draft && s.Events > 0 && !s.traits.ExactModel {
		for _, d := range boxes {
			ran := slices.SortedFunc(maps.Values(s.ran), func(a, b point) int { return a.Size.Compare(b.Size) })
			parts = append(parts, part{domain: d, points: slices.DeleteFunc(ran, func(pt point) bool { return !d.Contains(pt.SeqLen, pt.Batch) })})
		}
		s.setFloors(parts)
		parts, s.screens = nil, true
	}
	for _, d := range boxes {
		p, n := part{domain: d}, firstSample
		if s.Draft || s.fillsSamples && !s.expectsSmooth(d) {
			n = min(n, max(fewestPoints, firstEvents/s.costOfSize()))
		}
		if s.Draft {
			n = min(n, max(fewestInDraft, mostInDraft/len(boxes)))
		}
		if s.sample(&p, n); len(p.points) > 0 {
			_, scatter, _ := fit.EnvelopeOptions{MaxPower: 3, MeanWeight: 1}.Fit(p.bounds())
			looksSmooth := s.expectsSmooth(d) && scatter <= smoothScatter && !s.work.ranOut
			p.smooth = looksSmooth && s.costOfAll(d) > eventBudget/8 && !s.Draft
			parts = append(parts, p)
		}
	}
	if !s.Draft && s.Events > 0 {
		s.spend(parts, min(floorSample, s.budget/32))
		s.setFloors(parts)
	}
	return parts
}

// finishSamples sees to it that no final part rests on a few points or lacks its corners.
func (s *survey) finishSamples(parts []part) {
	for i := range parts {
		switch p := &parts[i]; {
		case s.fillsSamples && !p.smooth && !s.expectsSmooth(p.domain):
			s.sample(p, max(0, fullSample-len(p.points)))
		case !p.hasReplays() && !s.Draft: // estimates cost little, and take nothing from the other parts
			budget := s.budget
			s.sample(p, estimatedSizes)
			s.budget = budget
		}
	}
	s.spend(parts, s.budget)
	screened := s.screens
	for i := range parts {
		p := &parts[i]
		p.screened = screened
		if screened && p.complete() {
			s.replayEveryScenario(p)
		}
	}
}

// replayEveryScenario finds the sizes of a complete part again, without screening. Those for which no work is left keep
// their points.
func (s *survey) replayEveryScenario(p *part) {
	screened := p.points
	p.points = nil
	s.screens = false
	s.sample(p, area(p.domain))
	isFound := p.sizes()
	rest := lists.Keep(screened, func(pt point) bool { return !isFound[pt.Size] })
	p.points = append(p.points, rest...)
	p.screened = len(rest) > 0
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
	var sizes []Size
	for i, p := range open {
		n := min(missing(p), max(0, replays)/(len(open)-i))
		sizes = append(sizes, s.chooseSample(p, n)...)
		replays -= n
	}
	s.addPoints(sizes, open...)
}

// sample adds to a part the sizes in it that were run, and n sizes more. It always adds the corners.
func (s *survey) sample(p *part, n int) { s.addPoints(s.chooseSample(p, n), p) }

// chooseSample returns the sizes that sample adds.
func (s *survey) chooseSample(p *part, n int) (sizes []Size) {
	d, seen := p.domain, p.sizes()
	add := func(at Size) {
		if !seen[at] && d.Contains(at.SeqLen, at.Batch) {
			sizes, seen[at] = append(sizes, at), true
		}
	}
	for _, at := range slices.Concat(s.Swept, s.Others) {
		add(at)
	}
	// Sizes that need more come in runs of lengths. The part may hold just the end of such a run.
	edges := min(width(d.Batch), max(2, n/8))
	n += len(seen)
	for i := range 2 * edges {
		add(Size{SeqLen: d.SeqLen[i%2], Batch: d.Batch[0] + i/2*(width(d.Batch)-1)/max(1, edges-1)})
	}
	// Irrational steps spread the sizes evenly. Whole steps could meet only round lengths, which often need less.
	for i := 1.0; len(seen) < min(n, area(d)); i++ {
		add(Size{SeqLen: pick(d.SeqLen, i*math.Phi), Batch: pick(d.Batch, i*math.Sqrt2)})
	}
	return sizes
}

// climb replays the neighbours of the points that lie closest to a sample's envelope, again and again, because a size
// that needs much has neighbours that need more. It adds a quarter to the sample.
func (s *survey) climb(p *part, shape fit.EnvelopeOptions) {
	seen := p.sizes()
	for range climbs {
		envelope := fitEnvelope(p.domain, p.bounds(), shape)
		room := func(pt point) float64 { return float64(envelope.Bytes(pt.SeqLen, pt.Batch)) / float64(pt.cap) }
		var sizes []Size
		for _, pt := range slices.SortedStableFunc(slices.Values(p.points), func(a, b point) int { return cmp.Compare(room(a), room(b)) }) {
			// Sizes with as many tokens have tensors of the same sizes.
			tokens := pt.SeqLen * pt.Batch
			for _, at := range []Size{
				{SeqLen: pt.SeqLen - 1, Batch: pt.Batch},
				{SeqLen: pt.SeqLen + 1, Batch: pt.Batch},
				{SeqLen: tokens / (pt.Batch + 1), Batch: pt.Batch + 1},
				{SeqLen: tokens / max(1, pt.Batch-1), Batch: pt.Batch - 1},
			} {
				if !seen[at] && p.domain.Contains(at.SeqLen, at.Batch) && len(sizes) < len(p.points)/4/climbs {
					sizes, seen[at] = append(sizes, at), true
				}
			}
		}
		s.addPoints(sizes, p)
	}
}

// pick returns the value of a range that the fractional part of x stands for.
func pick(r proto.Range, x float64) int {
	_, fraction := math.Modf(x)
	return r[0] + int(fraction*float64(width(r)))
}

func (s *survey) find(at Size) point { return s.findAbove(at, s.floorAt(at), s.screens) }

func (s *survey) findExact(at Size) point { return s.findAbove(at, 0, false) }

// findAbove returns a size's point. Group.Find explains floor and screen.
func (s *survey) findAbove(at Size, floor proto.Bytes, screen bool) point {
	if pt, found := s.ran[at]; found {
		return pt
	}
	pt := point{Size: at, exact: floor == 0 && !screen}
	pt.evidence, pt.replayed, pt.work = s.Find(at.SeqLen, at.Batch, floor, screen)
	if pt.evidence.Boundary > 0 {
		sized := sizing.Size(pt.evidence, cards.Card{})
		pt.boundary, pt.cap = pt.evidence.AllocatorNeed(), sized.Cap
	}
	if pt.cap == 0 { // the allocator's part of a whole process is not known
		return point{work: pt.work}
	}
	return pt
}
