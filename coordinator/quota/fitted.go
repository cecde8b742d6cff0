package quota

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// neighbour is the settled cell of the same settings and kind with the smallest
// boundary among those that are at least as long and as large; nil for none.
func (in *query) neighbour() *registry.Record {
	var best *registry.Record
	most := proto.Bytes(mostBytes)
	for r := range in.scope.boundaries.in(selection{Domain: proto.Domain{SeqLen: from(in.q.SeqLen), Batch: from(in.q.Batch)}, atMost: &most}) {
		if !in.samePoint(r) {
			best, most = r, boundaryOf(r)-1
		}
	}
	return best
}

// useNeighbour returns a larger run's boundary as an upper bound.
func useNeighbour(in *query, r *registry.Record) finding {
	f := citeRecord(in, r, BasisNeighbour, r.Settled.Boundary)
	f.NoRetry, f.CellID, f.CellState, f.FailBands = nil, "", "", []proto.Band{}
	if !probed(r) {
		f.allowances = allowForAddresses(r.Prediction != nil && r.Prediction.Program != "", r.Settled.Boundary.LayoutSensitive)
	}
	return f.withNote("an upper bound: this is what a larger run needs (length %d at batch %d)", r.Cell.SeqLen, r.Cell.Batch)
}

// bound is an answer of the fit.
type bound struct {
	fit.Quota
	Survive      proto.Bytes
	Extrapolated bool
	set          *fittedSet
	document     proto.Coefficients
}

// useFittedBound returns the fit's bound in place of a boundary.
func useFittedBound(in *query, b bound) finding {
	c := b.document
	f := newFinding(BasisCoefficients, proto.Boundary{Boundary: b.Survive, BandsKnown: true})
	f.Torch, f.Predicted, f.Extrapolated = c.Group.Torch, proto.Bytes(b.Expected), b.Extrapolated
	f.Domain = &proto.Domain{SeqLen: c.Domain.SeqLen, Batch: c.Domain.Batch}
	f.Evidence = []Evidence{{What: "coefficients", Bytes: f.Survive, Index: b.set.Index, AgeSeconds: in.age(b.set.Fitted),
		Detail: fmt.Sprintf("%s peak fitted to %d recordings, lengths %d to %d, batches %d to %d; worst residual %.2f %%", c.Target, c.Points,
			c.Domain.SeqLen[0], c.Domain.SeqLen[1], c.Domain.Batch[0], c.Domain.Batch[1], 100*c.ResidualMaxRel)}}
	if b.Extrapolated {
		return f.withNote("EXTRAPOLATED: %s; the formula may be wrong there, and the risk of running out of memory is not known", in.outsideOf(c.Domain))
	}
	f.Risk = &b.Risk
	if room := b.Survive - f.Predicted; room > f.Predicted/10 {
		f = f.withNote("the upper bound is %s above the best estimate, because few runs are near this size; measure this length and batch to narrow it", room.RoundDown(proto.MiB))
	}
	return f
}

// mostBytes is 1 PiB: a fit that says more is far from what it was made of, and
// sums of it would overflow.
const mostBytes = 1 << 50

// findFittedBound is the upper bound of the newest coefficients. The error is a *Refusal
// that names all there is instead, and the notes of earlier steps.
func findFittedBound(in *query, notes []string) (bound, error) {
	set, i := in.coefficients()
	if set == nil && len(in.scope.sets) > 0 && in.q.limitsProcess() && in.q.Origin == proto.OriginImported {
		return bound{}, refusef(NotCovered, "the imported runs show only PyTorch's memory, not that of the whole process: import process peaks too, or ask for an allocator quota and leave room for the CUDA context")
	}
	if set == nil {
		return bound{}, refuseUncovered(in, notes, "")
	}
	document := set.Models[i]
	model, err := set.decoded[i]()
	if err != nil {
		return bound{}, refuseUncovered(in, notes, fmt.Sprintf("the stored coefficients %v; fit the group again", err))
	}
	q, err := model.QuotaFor(in.q.SeqLen, in.q.Batch, in.q.risk())
	outside := errors.Is(err, fit.ErrOutside)
	switch {
	case outside && !in.q.Extrapolate:
		return bound{}, refuseUncovered(in, notes, in.outsideOf(document.Domain))
	case err != nil && !outside:
		return bound{}, refusef(BadQuestion, "the fitted formula cannot be used: %v", err)
	case q.Bytes >= mostBytes:
		return bound{}, refusef(OutsideDomain, "at length %d and batch %d the estimate is more than any card has (over %s)", in.q.SeqLen, in.q.Batch, proto.Bytes(mostBytes))
	}
	return bound{Quota: q, Survive: proto.Bytes(q.Bytes).RoundUp(proto.DefaultStep), Extrapolated: outside, set: set, document: document}, nil
}

// coefficients are the newest of the scope with the target of the question's
// kind: those of the kind itself first, though fits are of runs without a quota
// and the same for all.
func (in *query) coefficients() (set *fittedSet, model int) {
	target := fit.Reserved
	if in.q.limitsProcess() {
		target = fit.Process
	}
	sets := slices.Clone(in.scope.sets)
	slices.SortStableFunc(sets, func(a, b *fittedSet) int {
		if x, y := a.Key.QuotaKind == in.q.Kind, b.Key.QuotaKind == in.q.Kind; x != y {
			if x {
				return -1
			}
			return 1
		}
		return int(int64(b.Index) - int64(a.Index))
	})
	for _, set := range sets {
		for i, c := range set.Models {
			if c.Target == string(target) {
				return set, i
			}
		}
	}
	return nil, 0
}

// inside is whether a question lies in a domain.
func inside(domain proto.Domain, q Question) bool {
	return q.SeqLen >= domain.SeqLen[0] && q.SeqLen <= domain.SeqLen[1] && q.Batch >= domain.Batch[0] && q.Batch <= domain.Batch[1]
}

func (in *query) outsideOf(domain proto.Domain) string {
	return fmt.Sprintf("length %d at batch %d is outside what was fitted (lengths %d to %d, batches %d to %d)",
		in.q.SeqLen, in.q.Batch, domain.SeqLen[0], domain.SeqLen[1], domain.Batch[0], domain.Batch[1])
}

// refuseUncovered is the refusal at the end of the ladder: why the fit does not answer,
// and where evidence ends.
func refuseUncovered(in *query, notes []string, why string) error {
	code, cure := OutsideDomain, "add it to the matrix, or ask to extrapolate"
	if why == "" {
		code, why, cure = NotCovered, "this length and batch have not been measured, and there are too few other runs for an estimate", in.scope.remedy(in.q.Origin)+in.elsewhere(in.q)
	}
	var cells []string
	for r := range in.scope.boundaries.in(selection{Domain: proto.Domain{SeqLen: from(0), Batch: from(0)}, backward: true}) {
		if cells = slices.Insert(cells, 0, fmt.Sprintf("L%d B%d", r.Cell.SeqLen, r.Cell.Batch)); len(cells) == 3 {
			break
		}
	}
	if len(cells) > 0 {
		more := ""
		if n := in.scope.boundaries.summary().count - len(cells); n > 0 {
			more = fmt.Sprintf(" and %d more", n)
		}
		why += "; measured so far, none at least as large: " + strings.Join(cells, ", ") + more
	}
	if p := in.View.Programs[registry.FamilyOf(in.q.Origin, in.scope.cell(in.q, proto.DefaultStep))]; p.Usable() {
		var spans []string
		for _, piece := range p.Domains {
			spans = append(spans, fmt.Sprintf("lengths %d to %d, batches %d to %d", piece.SeqLen[0], piece.SeqLen[1], piece.Batch[0], piece.Batch[1]))
		}
		why += "; its memory model covers " + strings.Join(spans, " and ")
	}
	if len(notes) > 0 {
		why += " (" + strings.Join(notes, "; ") + ")"
	}
	return refusef(code, "%s; %s", why, cure)
}
