// Package envelope makes the formulas for cap and reserve of one group of cells: upper envelopes of its
// boundaries, with the margins of package sizing. It replays nothing itself; the caller passes a Replay.
//
// Fragmentation makes the boundary jump between nearby sizes, so every size in the group's range is replayed if
// the budget allows it. Otherwise a sample is replayed, and an allowance covers the other sizes. Sizes that no
// memory model covers are estimated from the swept cells. The range is then split where that saves most memory.
//
// Start reading at Fit. swept.go finds the range, survey.go the boundaries in it, and split.go the domains.
package envelope

import (
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// wasteful is the excess over a boundary above which a formula's notes say how to save memory.
const wasteful = 0.10

// Cell is a length and batch size with its boundary for the allocator.
type Cell struct {
	SeqLen, Batch int
	Boundary      proto.Bytes
}

// Replay returns a size's boundary by a memory model, or 0 if no model covers the size.
// It is called from several goroutines.
type Replay func(seqLen, batch int) proto.Bytes

// Group is what formulas are made from.
type Group struct {
	// Cell is any cell of the group. It gives the workload, the chunk size and the allocator's settings.
	Cell proto.Cell
	// Swept are the cells of the matrix, which set the range. Checks are runs at other sizes: the
	// formulas cover their boundaries, but the range does not grow for them.
	Swept, Checks []Cell
	// Failed are runs that ran out of memory. Their Boundary is the cap that they had.
	Failed []Cell
	// Replay is nil if there is no memory model.
	Replay Replay
	// Events is how many allocations and frees the model has at the largest swept size, or 0 if that is not known.
	Events int
	// Fixed is the memory that does not grow with the input, or 0 if it is not known.
	Fixed proto.Bytes
	// MaxPower is the highest power of the length in the job's tensors, or 0 if it is not known.
	MaxPower int
	// MissShare is the part of a boundary that is added because check runs kept missing.
	MissShare float64
	// Draft asks for quick formulas from few replays, which get a larger allowance.
	Draft bool
	// Outside is what a process holds beside the allocator. Without it there are no formulas for the reserve.
	Outside *proto.Bytes
}

// Formula is a formula with its margins. Group, kind and origin are left to the caller.
type Formula struct {
	proto.Coefficients
	Margins []proto.Margin
	// Replays is how many sizes of the domain were replayed.
	Replays int
}

// Fit returns the formulas for the cap, then those for the reserve. The same group always gets the same formulas.
func Fit(g Group) []Formula {
	if len(g.Swept) == 0 {
		return nil
	}
	s := newSurvey(g)
	parts := s.explore(s.findRange())
	shape := s.chooseShape(parts)
	parts = s.split(parts, shape)
	s.spend(parts, s.budget) // so that no final part rests on a few points or lacks its corners

	caps, contexts := make([]Formula, len(parts)), make([]proto.Bytes, len(parts))
	fixed := math.Inf(1)
	for i, p := range parts {
		caps[i], contexts[i] = s.fitCap(p, shape)
		fixed = min(fixed, caps[i].Terms[0].Value)
	}
	if shape.LeastFixed > 0 {
		fixed = float64(shape.LeastFixed)
	}
	var reserves []Formula
	for i := range caps {
		terms := caps[i].Terms
		caps[i].Terms = append([]proto.Term{constant(fit.FixedTerm, fixed), constant("slack", terms[0].Value-fixed)}, terms[1:]...)
		if g.Outside != nil {
			reserve := caps[i]
			reserve.Target = proto.TargetReserve
			reserve.Terms = slices.Insert(slices.Clone(reserve.Terms), 1, constant("context", float64(slices.Max(contexts))))
			reserves = append(reserves, reserve)
		}
	}
	return append(caps, reserves...)
}

func constant(name string, bytes float64) proto.Term {
	return proto.Term{Name: name, Value: bytes, Unit: "bytes", Lo: bytes, Hi: bytes}
}

// fitCap returns a part's formula for the cap, with a single constant, and what the reserve adds to it.
func (s *survey) fitCap(p part, shape fit.EnvelopeOptions) (f Formula, context proto.Bytes) {
	f.Target, f.Domain = proto.TargetCap, p.domain
	for _, pt := range p.points {
		if pt.replayed {
			f.Replays++
		}
		if !pt.estimated {
			f.Points++
		}
	}
	var largest sizing.Result
	bounds, unseen := p.bounds(), s.allowForUnseen(p, shape)
	for i, pt := range p.points {
		e := sizing.Evidence{Boundary: pt.Boundary, Outside: s.Outside}
		if pt.estimated {
			e = s.allowForEstimate(e)
		} else if f.Replays > 0 {
			e = unseen(e).Allow(sizing.Addresses, "")
		}
		sized := sizing.Size(e.Add(sizing.FailedRun, share(s.MissShare, pt.Boundary).RoundUp(proto.DefaultStep), ""), cards.Card{})
		bounds[i].Bytes, context = int64(sized.Cap), max(context, sized.Reserve-sized.Cap)
		if sized.Cap > largest.Cap {
			largest = sized
		}
	}
	for _, m := range largest.Margins {
		f.Margins = append(f.Margins, proto.Margin{Rule: string(m.Rule), Bytes: m.Bytes, Why: m.Why})
	}
	terms, _, _ := shape.Fit(bounds)
	for _, t := range terms {
		f.Terms = append(f.Terms, proto.Term(t))
	}
	for _, pt := range p.points {
		f.ResidualMaxRel = max(f.ResidualMaxRel, float64(f.Bytes(pt.SeqLen, pt.Batch))/float64(pt.Boundary)-1)
	}
	f.Notes = s.describe(f, p)
	return f, context
}

func share(part float64, of proto.Bytes) proto.Bytes {
	return proto.Bytes(math.Ceil(part * float64(of)))
}

// allowForUnseen returns the function that adds the allowance for the sizes of a part that were not replayed.
func (s *survey) allowForUnseen(p part, shape fit.EnvelopeOptions) func(sizing.Evidence) sizing.Evidence {
	if p.complete() {
		return func(e sizing.Evidence) sizing.Evidence { return e }
	}
	_, scatter, _ := shape.Fit(p.bounds())
	return func(e sizing.Evidence) sizing.Evidence {
		allowance := sizing.BetweenReplays.ShareOf(e.Boundary)
		if p.smooth {
			allowance = share(scatter/3, e.Boundary)
		}
		e, spike := e.Add(sizing.BetweenReplays, allowance, ""), sizing.ChunkSpikes.ShareOf(e.Boundary-s.Fixed)-allowance
		switch {
		case s.hasSpikes():
			return e.Add(sizing.ChunkSpikes, spike, "")
		case len(p.points) < 2*fewestNoisyPoints && !s.expectsSmooth(p.domain) && s.Cell.Workload.Name != workloads.ESMFold:
			return e.Add(sizing.Fragmentation, spike, "few sizes were replayed, and others may lose more to fragmentation")
		}
		return e
	}
}

// allowForEstimate adds the allowance for a size that no memory model covers. An estimate is at least what the
// size's tensors need, but tells nothing about its fragmentation, which is only known for ESMFold.
func (s *survey) allowForEstimate(e sizing.Evidence) sizing.Evidence {
	allowance, growing := sizing.BetweenSweptCells.ShareOf(e.Boundary), e.Boundary-s.Fixed
	e = e.Add(sizing.BetweenSweptCells, allowance, "")
	switch {
	case s.settings.Expandable:
		return e.Allow(sizing.Pages, "pages of expandable segments may be partly used")
	case s.Cell.Workload.Name != workloads.ESMFold:
		return e.Add(sizing.Fragmentation, sizing.Fragmentation.ShareOf(growing)-allowance, "")
	case s.hasSpikes():
		return e.Add(sizing.ChunkSpikes, sizing.ChunkSpikes.ShareOf(growing)-allowance, "")
	}
	return e
}

// describe returns a formula's notes: how it was checked, and how to save memory if it wastes much.
func (s *survey) describe(f Formula, p part) []string {
	const noModel = "the cap is estimated from the swept cells, with an allowance; sweeping 5 or more lengths may give a model"
	found := fmt.Sprintf("the cap is never below their boundaries, and at most %.1f %% above", 100*f.ResidualMaxRel)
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
	if f.ResidualMaxRel <= wasteful {
		return []string{check}
	}
	waste := fmt.Sprintf("wastes up to %.0f %% at some sizes, where /v1/quota is tighter", math.Ceil(100*f.ResidualMaxRel))
	if estimated {
		waste = "may waste more than 10 %"
	}
	if !s.settings.Expandable {
		waste += "; PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True would make memory grow smoothly"
	}
	return []string{check, waste}
}
