// Package production decides whether an answer may size real jobs: it must be trusted, and a fleet must have measured
// it on a real GPU. The API applies this rule wherever a request has the parameter production. It looks only at the
// finished answer, so a new kind of warning needs no change here.
//
// Start reading at CheckQuotas.
package production

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostObjections is how many a refusal names. Each piece of a formula can have its own.
const mostObjections = 5

const (
	isBuiltIn       = "it comes from the built-in measurements, so ask a fleet that has swept the job"
	hasNoMargin     = "only the targets reserve and cap have a safety margin"
	hasNoProvenance = "it is that the job does not fit, but the coordinator does not say whether that was measured"
)

// Refusal says why an answer is not safe for production.
type Refusal struct {
	Objections []string
	// Advice is set if another question may have a safe answer.
	Advice string
	// IsStale means that the coordinator has lost touch with the leader, so another one may have a safe answer.
	IsStale bool
}

func (r *Refusal) Error() string {
	shown := r.Objections[:min(len(r.Objections), mostObjections)]
	text := "the answer is not safe for production: " + strings.Join(shown, "; ")
	if more := len(r.Objections) - len(shown); more > 0 {
		text += "; and " + lists.Counted(more, "more reason")
	}
	if r.Advice != "" {
		text += "; " + r.Advice
	}
	return text
}

// Document is an answer with one quota or two.
type Document interface {
	answer.Recommendation | answer.Largest | answer.Replicas | answer.SideBySide
}

// CheckQuotas returns nil if every quota by which a document sizes a job is safe for production.
func CheckQuotas[T Document](document T) *Refusal {
	return checkProvenance(lists.Map(listQuotas(document), answer.ProvenanceOf)...)
}

// CheckVerdict returns nil if the error that a question has ended in may be passed on. One like "nothing fits" names
// amounts and turns jobs away, so it must be as safe as a quota.
func CheckVerdict(err error) *Refusal {
	provenance, isKnown := answer.FindProvenance(err)
	nothingFits := answer.IsRefusal(err, answer.NothingFits)
	switch {
	case !isKnown && nothingFits:
		return &Refusal{Objections: []string{hasNoProvenance}}
	case !isKnown:
		return nil
	}
	refusal := checkProvenance(provenance)
	isMeasuredByFleet := provenance.Origin == proto.OriginMeasured && !provenance.IsBuiltIn
	if refusal != nil && nothingFits && isMeasuredByFleet {
		refusal.Advice = "by that answer the job does not fit, so try more memory first"
	}
	return refusal
}

// CheckOrigins returns nil unless there are formulas, and none of them was measured.
func CheckOrigins(pieces []proto.Coefficients) *Refusal {
	var objections []string
	for _, piece := range pieces {
		if piece.Origin == proto.OriginMeasured {
			return nil
		}
		objections = append(objections, objectToOrigin(piece.Origin)...)
	}
	return refuse(objections, nil)
}

func checkProvenance(all ...answer.Provenance) *Refusal {
	var objections []string
	var warnings warning.List
	for _, provenance := range all {
		if provenance.IsBuiltIn {
			objections = append(objections, isBuiltIn)
		}
		objections = append(objections, objectToOrigin(provenance.Origin)...)
		warnings = warnings.With(provenance.Warnings...)
	}
	return refuse(objections, warnings)
}

func listQuotas(document any) []answer.Recommendation {
	switch d := document.(type) {
	case answer.Recommendation:
		return []answer.Recommendation{d}
	case answer.Largest:
		return []answer.Recommendation{d.At} // Next does not fit, so no job is sized by it
	case answer.Replicas:
		return []answer.Recommendation{d.At}
	case answer.SideBySide:
		return []answer.Recommendation{d.A, d.B}
	}
	panic(fmt.Sprintf("production: %T has no quota", document))
}

// CheckFormulas returns nil if all pieces are safe for production. warnings are those of the whole answer.
func CheckFormulas(pieces []proto.Coefficients, warnings warning.List) *Refusal {
	refusal := checkPieces(pieces, warnings)
	if refusal == nil {
		return nil
	}
	isUnsafe := func(piece proto.Coefficients) bool { return checkPieces([]proto.Coefficients{piece}, nil) != nil }
	unsafe := lists.Keep(pieces, isUnsafe)
	if len(unsafe) > 0 && len(unsafe) < len(pieces) {
		const form = "this concerns %d of %d pieces, such as that of %s for %s, so ask only for your job and size"
		first := unsafe[0]
		refusal.Advice = fmt.Sprintf(form, len(unsafe), len(pieces), first.Group.Workload.Name,
			wording.Sizes(first.Domain))
	}
	return refusal
}

func checkPieces(pieces []proto.Coefficients, warnings warning.List) *Refusal {
	var objections []string
	for _, piece := range pieces {
		objections = append(objections, objectToOrigin(piece.Origin)...)
		if !piece.IsLimit() {
			objections = append(objections, hasNoMargin)
		}
		warnings = warnings.With(warning.FromReasons(piece.Reasons)...)
	}
	return refuse(objections, warnings)
}

func objectToOrigin(origin proto.Origin) []string {
	if origin == proto.OriginMeasured {
		return nil
	}
	return []string{fmt.Sprintf("it is %s, so sweep the job on a real GPU", origin)}
}

// refuse returns nil unless there is an objection, or a warning that is one.
func refuse(objections []string, warnings warning.List) *Refusal {
	doubts := warning.FromReasons(warnings.Doubts().Reasons()) // the gravest first
	all := lists.AddNew(nil, slices.Concat(objections, doubts.Messages())...)
	if len(all) == 0 {
		all = warnings.Only(warning.Simulated).Messages() // a virtual GPU, whatever origin its agent has claimed
	}
	if len(all) == 0 {
		return nil
	}
	return &Refusal{Objections: all, IsStale: warnings.Has(warning.Stale)}
}
