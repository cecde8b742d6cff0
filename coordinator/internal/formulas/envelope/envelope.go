package envelope

import (
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// wasteful is the excess over a boundary above which a formula's notes say how to save memory.
const wasteful = 0.10

// lengthsForModel is how many lengths are enough to fit and test an exact memory model.
const lengthsForModel = 5

// Size is a length and a batch size.
type Size = formulaset.Size

// Group is what formulas are made from.
type Group struct {
	// Cell is any cell of the group. It gives the workload, the chunk size and the allocator's settings.
	Cell proto.Cell
	// Swept are the sizes of the matrix that have a boundary, and set the range. Others are the other sizes that
	// were run. Every sample includes both.
	Swept, Others []Size
	// Holes are left out of the range.
	Holes []proto.Domain
	// Vouched are the sizes that runs vouch for, in boxes that may overlap. No formula has both these and others,
	// except that the smallest steps of a long staircase count as not vouched for.
	Vouched formulaset.Sizes
	// Regions are boxes that do not overlap, between which the job's memory jumps. No formula has sizes of two.
	Regions formulaset.Sizes
	// Find returns a size's evidence, whose boundary is 0 if there is none, and whether a memory model covers the
	// size. Sizes that were run are asked for one at a time, since their recordings may have to be read.
	// The others are asked for from several goroutines.
	// A boundary below the floor may be given as any amount between the two. With screen, the size is only
	// one of a sample, and may get just its likeliest boundary if that lies well below the floor.
	// The work is in events, and must depend on nothing but the arguments.
	Find func(seqLen, batch int, floor proto.Bytes, screen bool) (e sizing.Evidence, replayed bool, work int64)
	// Stop, if set, ends the fit early. Its formulas are then of no use.
	Stop func() bool
	// Events is how many allocations and frees it takes to replay the largest swept size, or 0 without a model.
	Events int
	// Fixed is the memory that does not grow with the input, or 0 if it is not known.
	Fixed proto.Bytes
	// Card is the usable memory of the GPU, or 0 if it is not known.
	Card proto.Bytes
	// MaxPower is the highest power of the length in the job's tensors, or 0 if it is not known.
	MaxPower int
	// HasUnevenSteps says that the formulas will get a margin for steps of different sizes.
	HasUnevenSteps bool
	// Draft asks for quick formulas from few replays, which get a larger allowance.
	Draft bool
}

// Formula is a formula with its margins. Group, kind and origin are left to the caller.
type Formula struct {
	proto.Coefficients
	Margins []proto.Margin
	// Replays is how many sizes of the domain were replayed.
	Replays int
	// MissShare is the most that a size was raised by because check runs missed.
	MissShare float64
	// Draft is that of the group.
	Draft bool
	// Needs says what some sizes of the domain need, sorted by batch size and length. It has those that were run, and
	// those that lie closest to the formula. Only a formula for the cap has any.
	Needs []Point

	// fitted is the part that the formula was made for.
	fitted part
}

// Point is a size with what Find returned for it, without a floor and without screening.
type Point struct {
	Size
	Evidence sizing.Evidence
}

// Fit returns the formulas for the cap, then those for the reserve. The same group always gets the same formulas.
func Fit(g Group) []Formula {
	if len(g.Swept) == 0 {
		return nil
	}
	s := newSurvey(g)
	whole := s.findRange()
	boxes := cutAtRegions(cutAtEdge(whole, g.Vouched), g.Regions)
	s.mostParts += max(0, len(boxes)-len(whole))
	parts := s.explore(boxes)
	if len(parts) == 0 || s.stopped() {
		return nil
	}
	shape := s.chooseShape(parts)
	parts = s.split(parts, shape, fewestNoisyPoints)
	s.finishSamples(parts)
	s.screens = false // the sizes that climb tries are the likeliest to need more
	parts = slices.DeleteFunc(parts, func(p part) bool { return len(p.points) == 0 })

	for i := range parts {
		if s.kindOfUnseen(parts[i]) > sizing.Smooth && !g.Draft {
			s.work.beginClimb(len(parts))
			s.climb(&parts[i], shape)
		}
	}
	s.makeClosestExact(parts, shape)

	var caps []Formula
	var context proto.Bytes
	for _, p := range parts {
		f, outside := s.fitCap(p, shape)
		caps = append(caps, f)
		context = max(context, outside)
	}
	caps = s.separateFittingCells(caps, context, shape)
	s.addNeeds(caps, parts)
	return s.addReserves(caps, context)
}

// addReserves divides the constant of each cap into fixed memory and slack, and adds the formulas for the reserve.
func (s *survey) addReserves(caps []Formula, context proto.Bytes) []Formula {
	fixed := float64(s.Fixed)
	if s.Fixed == 0 {
		fixed = slices.Min(lists.Map(caps, func(f Formula) float64 { return f.Terms[0].Value }))
	}
	var reserves []Formula
	for i := range caps {
		terms := caps[i].Terms
		caps[i].Terms = append([]proto.Term{constant(fit.FixedTerm, fixed), constant("slack", terms[0].Value-fixed)}, terms[1:]...)
		if context > 0 {
			reserve := caps[i]
			reserve.Target = proto.TargetReserve
			reserve.Needs = nil
			reserve.Terms = slices.Insert(slices.Clone(reserve.Terms), 1, constant("context", float64(context)))
			reserves = append(reserves, s.withWaste(reserve, reserve.fitted))
		}
	}
	return append(caps, reserves...)
}

// IsSlow reports whether Fit would take more than a second or so, which makes a draft worth publishing first.
func (g Group) IsSlow() bool {
	return g.Events > 0 && g.countSizes()*float64(max(g.Events, fewestEvents)) > eventBudget/2
}

// countSizes returns how many sizes lie between the smallest and the largest swept ones.
func (g Group) countSizes() float64 {
	if len(g.Swept) == 0 {
		return 0
	}
	low, high := g.Swept[0], g.Swept[0]
	for _, at := range g.Swept {
		low = Size{SeqLen: min(low.SeqLen, at.SeqLen), Batch: min(low.Batch, at.Batch)}
		high = Size{SeqLen: max(high.SeqLen, at.SeqLen), Batch: max(high.Batch, at.Batch)}
	}
	return float64(high.SeqLen-low.SeqLen+1) * float64(high.Batch-low.Batch+1)
}

func constant(name string, bytes float64) proto.Term {
	return proto.Term{Name: name, Value: bytes, Unit: "bytes", Lo: bytes, Hi: bytes}
}

// fitCap returns a part's formula for the cap, with a single constant, and what the reserve adds to it.
func (s *survey) fitCap(p part, shape fit.EnvelopeOptions) (f Formula, context proto.Bytes) {
	f.Target, f.Domain = proto.TargetCap, p.domain
	f.Draft = s.Draft
	var largest sizing.Result
	bounds, unseen, least := p.bounds(), s.kindOfUnseen(p), sizing.Estimated
	isAsPlanned := !s.Draft && !s.work.ranOut
	if unseen == sizing.Approximate && isAsPlanned && p.holdsUp(shape) {
		unseen = sizing.Sampled
	}
	fullySampled := unseen <= sizing.Approximate && len(p.points)-len(s.ran) >= fullSample
	f.count(p)
	for i, pt := range p.points {
		e := pt.evidence
		// A full sample stands for the other sizes. If a size that was run needs more, it is what the allowance is for.
		if _, ran := s.ran[pt.Size]; !ran || !fullySampled {
			e.Kind = max(e.Kind, unseen)
		}
		e.Fixed = s.Fixed
		if e.Kind > sizing.Measured {
			least = min(least, e.Kind)
		}
		sized := sizing.Size(e, cards.Card{})
		bounds[i].Bytes, context, f.MissShare = int64(sized.Cap), max(context, sized.Reserve-sized.Cap), max(f.MissShare, e.Missed)
		if pt.isEstimate() && !p.complete() {
			bounds[i].Bytes += int64(roomForNearbyEstimates(sized.Cap))
		}
		if sized.Cap > largest.Cap {
			largest = sized
		}
	}
	if s.Fixed > 0 { // the margins of the fixed memory do not grow, so they belong to the constant
		if f.Points == area(p.domain) && f.Replays == 0 {
			least = sizing.Measured
		}
		shape.LeastFixed = int64(sizing.Size(sizing.Evidence{Boundary: s.Fixed, Fixed: s.Fixed, Kind: least}, cards.Card{}).Cap)
	}
	for _, m := range largest.Margins {
		f.Margins = append(f.Margins, proto.Margin{Rule: string(m.Rule), Bytes: m.Bytes, Why: m.Why})
	}
	f.Terms = fitEnvelope(p.domain, bounds, shape).Terms
	return s.withWaste(f, p), context
}

// roomForNearbyEstimates returns what an estimate's cap gets more if it stands for sizes that were not asked about. No
// kind of evidence can add that, since their quotas have the same kind. They bend smoothly between the sampled ones,
// but each is rounded up several times: its boundary, and the margins for fragmentation, failed runs and the script.
func roomForNearbyEstimates(limit proto.Bytes) proto.Bytes {
	const roundings = 4
	return proto.Bytes(sizing.Kinds()[sizing.Smooth].OfBoundary*float64(limit)) + roundings*proto.DefaultStep
}

// count sets how many of a part's sizes were replayed, and how many are more than an estimate.
func (f *Formula) count(p part) {
	f.Replays = len(lists.Keep(p.points, func(pt point) bool { return pt.replayed }))
	f.Points = len(lists.Keep(p.points, func(pt point) bool { return pt.cap > 0 && !pt.isEstimate() }))
}

// withWaste returns a formula with its largest excess over what a part's sizes need, and with its notes. A reserve is
// compared with what the whole process needs.
func (s *survey) withWaste(f Formula, p part) Formula {
	f.fitted = p
	f.ResidualMaxRel = 0
	for _, pt := range p.points {
		need := pt.boundary
		if f.Target == proto.TargetReserve && pt.evidence.Outside != nil {
			need += *pt.evidence.Outside
		}
		f.ResidualMaxRel = max(f.ResidualMaxRel, float64(f.Bytes(pt.SeqLen, pt.Batch))/float64(need)-1)
	}
	f.Notes = s.describe(f, p)
	return f
}

// kindOfUnseen returns what the replayed sizes of a part are worth as evidence for its other sizes.
func (s *survey) kindOfUnseen(p part) sizing.Kind {
	switch {
	case p.complete() && !p.screened:
		return sizing.Measured
	case !p.hasReplays():
		return sizing.Measured // estimates have their own allowance
	case p.smooth:
		return sizing.Smooth
	case s.work.ranOut && len(p.points) < fullSample:
		return sizing.Sparse
	case s.hasSpikes() || len(p.points) < fullSample && !s.expectsSmooth(p.domain) && !s.traits.SmoothWithoutChunks:
		return sizing.Sparse
	}
	return sizing.Approximate
}

// holdsUp reports whether a sample's envelope can do with half of the usual allowance for the sizes outside it. The
// envelope must give the average size the other half already, and with its own half it must cover each tenth of the
// sample when it is fitted without that tenth.
func (p part) holdsUp(shape fit.EnvelopeOptions) bool {
	const folds = 10
	bounds, allowance := p.bounds(), sizing.Kinds()[sizing.Sampled].OfBoundary
	if _, _, mean := shape.Fit(bounds); len(bounds) < fullSample || mean < allowance {
		return false
	}
	for fold := range folds {
		var sets [2][]fit.Bound // kept and left out
		for i, b := range bounds {
			if i%folds == fold {
				sets[1] = append(sets[1], b)
			} else {
				sets[0] = append(sets[0], b)
			}
		}
		envelope := fitEnvelope(p.domain, sets[0], shape)
		exceeds := func(b fit.Bound) bool {
			return float64(b.Bytes) > (1+allowance)*float64(envelope.Bytes(b.SeqLen, b.Batch))
		}
		if slices.ContainsFunc(sets[1], exceeds) {
			return false
		}
	}
	return true
}

// describe returns a formula's notes: how it was checked, and how to save memory if it wastes much.
func (s *survey) describe(f Formula, p part) []string {
	noModel := "the cap is estimated from the swept cells, with an allowance"
	lengths := lists.Distinct(s.Swept, func(at Size) int { return at.SeqLen })
	if s.traits.ExactModel && len(lengths) < lengthsForModel { // other jobs get a model from any two sizes, or a reason
		noModel += fmt.Sprintf("; sweeping %d or more lengths may give a model", lengthsForModel)
	}
	found := fmt.Sprintf("the cap is never below their boundaries, and up to %.1f %% above", 100*f.ResidualMaxRel)
	if f.Target == proto.TargetReserve {
		found = fmt.Sprintf("the reserve is never below what they need, and up to %.1f %% above", 100*f.ResidualMaxRel)
	}
	sizes, estimated := area(p.domain), f.Points < len(p.points)
	var check string
	switch {
	case f.Points == sizes && f.Replays == 0:
		check = "not checked by replay, but all sizes of the domain were run: " + found
	case f.Replays == 0:
		check = "not checked by replay, as no memory model covers this domain: " + noModel
	case estimated:
		check = fmt.Sprintf("checked by replay at %d of %d sizes; where the memory model ends, %s", f.Replays, sizes, noModel)
	case f.Points == sizes:
		check = "checked by replay at all sizes of the domain: " + found
	default:
		check = fmt.Sprintf("checked by replay at a sample of %d of %d sizes: %s", f.Replays, sizes, found)
	}
	if s.work.ranOut && s.kindOfUnseen(p) > sizing.Smooth {
		check += "; the fit's budget of work was spent, so the margin is larger"
	}
	if f.ResidualMaxRel <= wasteful {
		return []string{check}
	}
	waste := fmt.Sprintf("wastes up to %.0f %% at some sizes, where /v1/quota is tighter", math.Ceil(100*f.ResidualMaxRel))
	if estimated {
		waste = "may waste more than 10 %"
	}
	if !s.settings.Expandable {
		waste += "; if fragmentation is the cause, PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True helps"
	}
	return []string{check, waste}
}
