package boundary

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// hole is a facts.Hole, and what the memory model makes of it.
type hole struct {
	facts.Hole
	// isForeseen reports whether the model also says that the misfit is too large.
	isForeseen func() bool
}

// sizes returns the hole's extent. If the misfit came as a surprise, nothing says where the job's need jumps.
func (h hole) sizes() formulaset.Sizes {
	if h.isForeseen() {
		return h.Larger()
	}
	return h.Around()
}

func (h hole) contains(size facts.Size) bool {
	isNear := h.Bounds.Contains(size.SeqLen, size.Batch) && h.Around().Contains(size.SeqLen, size.Batch)
	return isNear && h.sizes().Contains(size.SeqLen, size.Batch)
}

func (finder *Finder) listHoles() []hole {
	return lists.Map(finder.Situation.Holes(), func(h facts.Hole) hole {
		return hole{h, sync.OnceValue(func() bool {
			return finder.exceedsCard(finder.Models.BoundaryAt(h.Misfit.Size), h.Misfit)
		})}
	})
}

// ListHoles returns the sizes that do not fit the card, or cannot be relied on to.
func (finder *Finder) ListHoles() (sizes []proto.Domain) {
	for _, h := range finder.holes() {
		sizes = append(sizes, h.sizes()...)
	}
	return sizes
}

// ListSurprises returns the sizes of those holes that the memory model does not foresee.
func (finder *Finder) ListSurprises() (sizes []proto.Domain) {
	for _, h := range finder.holes() {
		if !h.isForeseen() {
			sizes = append(sizes, h.Around()...)
		}
	}
	return sizes
}

// exceedsCard reports whether a predicted boundary, with its margins, is too large for the card that a misfit ran on.
func (finder *Finder) exceedsCard(boundary proto.Bytes, misfit *facts.Fact) bool {
	if boundary > 0 && !finder.LimitsProcess() {
		boundary = models.CapAsPredicted(boundary) + finder.Summary.Outside.Most
	}
	return boundary > finder.cardOf(misfit)
}

func (finder *Finder) cardOf(misfit *facts.Fact) proto.Bytes {
	return cmp.Or(finder.MeasuredCard().Usable, misfit.FilledCard())
}

// refuseMisfit returns an error if the size lies in a hole and has not run itself. It returns nil if the finding is a
// replay that exceeds the card too, since that says how much more the job needs.
func (q *Query) refuseMisfit(f Finding) error {
	if slices.ContainsFunc(q.OwnHere, q.HasRun) {
		return nil
	}
	isReplay := f.IsFound() && f.Allowances.Kind <= sizing.Approximate && f.Basis != answer.BasisNeighbour
	for _, h := range q.holes() {
		if !h.contains(q.Size) || (isReplay && q.exceedsCard(f.Boundary, h.Misfit)) {
			continue
		}
		card := fmt.Sprintf("the %s (%s)", q.Group.GPU, q.cardOf(h.Misfit))
		provenance := answer.Provenance{Origin: q.Origin}
		if h.Misfit.Size == q.Size {
			return provenance.Refusef(answer.NothingFits, "length %d at batch %d does not fit %s: it ran out of "+
				"memory there without a cap; use a smaller input, or sweep it on a larger card",
				q.SeqLen, q.Batch, card)
		}
		return provenance.Refusef(answer.NothingFits, "length %d at batch %d may not fit %s: length %d at batch %d "+
			"does not fit it, and no size in between has run; sweep this size to find out",
			q.SeqLen, q.Batch, card, h.Misfit.SeqLen, h.Misfit.Batch)
	}
	return nil
}

// RefuseSurprise returns an error if one of many inputs lies in a hole. A hole that the memory model foresees shows in
// their replay instead.
func (finder *Finder) RefuseSurprise(size facts.Size) error {
	isSurprise := func(h hole) bool { return h.contains(size) && !h.isForeseen() }
	if !slices.ContainsFunc(finder.holes(), isSurprise) {
		return nil
	}
	return finder.Ask(size, models.Options{}).refuseMisfit(Finding{})
}
