package trust

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Sorted is a list of formulas, divided by what a policy makes of each piece.
type Sorted struct {
	// Kept has the caps and reserves that it takes. The peaks are records, so it has those too.
	Kept []proto.Coefficients
	// Untrusted has those that it does not take.
	Untrusted []proto.Coefficients
	// Simulated has the simulated ones, unless they were asked for.
	Simulated []proto.Coefficients
}

// SortFormulas returns what a policy takes of a list. It refuses the list if no cap or reserve is left, or if a pin is
// too low. Production leaves nothing out: it takes all pieces or none.
//
// isForOneJob says that the reader will take the one group that the list has. The list is then also refused if a group
// loses all its pieces, since the reader would take another GPU's formula in its place.
func (p Policy) SortFormulas(pieces []proto.Coefficients, isForOneJob bool) (Sorted, *Refusal) {
	if p.Production {
		return Sorted{Kept: pieces}, p.checkForProduction(pieces)
	}
	sorted := Sorted{Kept: []proto.Coefficients{}}
	for _, piece := range pieces {
		switch refusal := p.checkPieces(piece); {
		case !piece.IsLimit() || refusal == nil:
			sorted.Kept = append(sorted.Kept, piece)
		case refusal.isSimulated:
			sorted.Simulated = append(sorted.Simulated, piece)
		default:
			sorted.Untrusted = append(sorted.Untrusted, piece)
		}
	}
	return sorted, p.checkPieces(sorted.listIndispensable(isForOneJob)...)
}

// listIndispensable returns the pieces that were left out, and without which the rest is no answer.
func (s Sorted) listIndispensable(isForOneJob bool) []proto.Coefficients {
	limits := lists.Keep(s.Kept, proto.Coefficients.IsLimit)
	isTooLow := func(piece proto.Coefficients) bool { return formulaset.Warnings(piece).Has(warning.TooLow) }
	switch {
	case len(limits) == 0 && len(s.Untrusted) == 0:
		return s.Simulated
	case len(limits) == 0:
		return s.Untrusted
	case slices.ContainsFunc(s.Untrusted, isTooLow):
		return lists.Keep(s.Untrusted, isTooLow)
	case !isForOneJob:
		return nil
	}
	hasGroup := map[string]bool{}
	hasImport := false
	for _, piece := range limits {
		hasGroup[formulaset.GroupKey(piece)] = true
		hasImport = hasImport || piece.Origin == proto.OriginImported
	}
	return lists.Keep(s.Untrusted, func(piece proto.Coefficients) bool {
		// A question without an origin means the fleet's own results, so an import beside them is not missed.
		isMeant := piece.Origin != proto.OriginImported || hasImport
		return isMeant && !hasGroup[formulaset.GroupKey(piece)]
	})
}

func (p Policy) checkPieces(pieces ...proto.Coefficients) *Refusal {
	return p.check(lists.Map(pieces, func(piece proto.Coefficients) answer.Provenance {
		provenance := answer.Provenance{Origin: piece.Origin}
		if piece.IsLimit() {
			isMarked := piece.Trusted != nil && !*piece.Trusted
			provenance.Warnings = withMark(formulaset.Warnings(piece), isMarked)
		}
		return provenance
	})...)
}

func (p Policy) checkForProduction(pieces []proto.Coefficients) *Refusal {
	isPeak := func(piece proto.Coefficients) bool { return !piece.IsLimit() }
	unsafe := lists.Keep(pieces, func(piece proto.Coefficients) bool {
		return isPeak(piece) || p.checkPieces(piece) != nil
	})
	if len(unsafe) == 0 {
		return nil
	}
	refusal := p.checkPieces(unsafe...)
	if refusal == nil {
		refusal = &Refusal{isForProduction: true}
	}
	if slices.ContainsFunc(unsafe, isPeak) {
		refusal.objections = append(refusal.objections, "only the targets reserve and cap have a safety margin")
	}
	if len(unsafe) < len(pieces) {
		const form = "this concerns %d of %d pieces, such as that of %s for %s, so ask only for your job and size"
		first := unsafe[0]
		refusal.advice = fmt.Sprintf(form, len(unsafe), len(pieces), first.Group.Workload.Name,
			wording.Sizes(first.Domain))
	}
	return refusal
}

// CheckOriginsForProduction returns nil unless there are formulas, and none of them was measured.
func CheckOriginsForProduction(pieces []proto.Coefficients) *Refusal {
	var origins []answer.Provenance
	for _, piece := range pieces {
		if piece.Origin == proto.OriginMeasured {
			return nil
		}
		origins = append(origins, answer.Provenance{Origin: piece.Origin})
	}
	return Policy{Production: true}.check(origins...)
}
