package evidence

import (
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Need is the cap or reserve that one size needs.
type Need struct {
	Target        string
	SeqLen, Batch int
	Bytes         proto.Bytes
}

// MeasuredNeeds returns what a fit's group needs, on the GPUs as they are now, at each size of its domains that
// has a boundary. Unlike the fit, it has no margin for the sizes in between.
func (f *Fleet) MeasuredNeeds(fit *registry.CoefficientSet) (needs []Need) {
	group, found := f.OpenGroup(fit.Key, fit.Models[0].Group)
	if !found {
		return nil
	}
	served := f.Formulas(fit)
	for r := range group.in.scope.cells.in(everywhere()) {
		if !group.hasSettled(r) {
			continue
		}
		length := r.Cell.SeqLen
		batch := r.Cell.Batch
		evidence, _ := group.Evidence(length, batch, 0, false)
		sized := sizing.Size(evidence, cards.Card{})
		asMeasured := map[string]proto.Bytes{proto.TargetCap: sized.Cap, proto.TargetReserve: sized.Reserve}
		for i, c := range fit.Models {
			if c.IsLimit() && c.Domain.Contains(length, batch) {
				raise := served[i].Bytes(length, batch) - c.Bytes(length, batch)
				needs = append(needs, Need{c.Target, length, batch, asMeasured[c.Target] + raise})
			}
		}
	}
	return needs
}

// hasSettled reports whether a record has the group's settings, and a boundary.
func (g Group) hasSettled(r *registry.Record) bool {
	isOwn := g.in.sameSettings(r) && g.in.isOfTorch(r) && r.Cell.QuotaKind == g.in.q.Kind
	return isOwn && r.Settled != nil && r.Settled.Boundary.Boundary > 0
}
