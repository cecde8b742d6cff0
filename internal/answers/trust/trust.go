// Package trust decides who gets an amount. Nobody gets one that is not trusted, or that is simulated, unless they have
// asked for that. The API applies this rule to each quota and each formula. It looks only at the finished answer, so a
// new kind of warning needs no change here.
//
// Start reading at Policy, then CheckQuotas and Policy.SortFormulas.
package trust

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// The parameters by which a request asks for less than a trusted answer, or for more.
const (
	ParamAllowUntrusted = "allow_untrusted"
	ParamProduction     = "production"
)

// Policy says which answers somebody takes. The zero value takes only those that are trusted and not simulated.
type Policy struct {
	// AllowUntrusted lifts every doubt.
	AllowUntrusted bool
	// These are for whoever names a doubtful source. Each lifts only the doubt that comes with it.
	AllowSimulated, AllowImported, AllowExtrapolated bool
	// Production overrides all of the above, and refuses the built-in data too.
	Production bool
}

// ReadPolicy returns the policy that a request's parameters ask for.
func ReadPolicy(query url.Values) Policy {
	isSet := func(name string) bool {
		value, err := strconv.ParseBool(query.Get(name))
		return err == nil && value
	}
	origin := proto.Origin(query.Get("origin"))
	return Policy{
		AllowUntrusted:    isSet(ParamAllowUntrusted),
		AllowSimulated:    origin == proto.OriginSimulated,
		AllowImported:     origin == proto.OriginImported,
		AllowExtrapolated: isSet("extrapolate"),
		Production:        isSet(ParamProduction),
	}
}

// Document is an answer with one quota or two.
type Document interface {
	answer.Recommendation | answer.Largest | answer.Replicas | answer.SideBySide
}

// CheckQuotas returns nil if a policy takes every quota by which a document sizes a job.
func CheckQuotas[T Document](p Policy, document T) *Refusal {
	refusal := p.check(lists.Map(listQuotas(document), func(r answer.Recommendation) answer.Provenance {
		provenance := answer.ProvenanceOf(r)
		provenance.Warnings = withMark(provenance.Warnings, !r.Trusted)
		return provenance
	})...)
	largest, isSearch := any(document).(answer.Largest)
	if isSearch && refusal != nil { // the reasons speak of "this size", which the question does not name
		const form = "the search has ended at length %d and batch %d"
		refusal.advice = fmt.Sprintf(form, largest.At.SeqLen, largest.At.Batch)
	}
	return refusal
}

// withMark makes sure that an answer which is marked as not trusted has a doubt, even if it names none.
func withMark(warnings warning.List, isMarked bool) warning.List {
	if isMarked && warnings.Trusted() {
		return warnings.With(wording.Untested())
	}
	return warnings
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
	panic(fmt.Sprintf("trust: %T has no quota", document))
}

// CheckVerdict returns nil if the error that a question has ended in may be passed on. One like "nothing fits" names
// amounts and turns jobs away, so it must be as safe as a quota.
func (p Policy) CheckVerdict(err error) *Refusal {
	provenance, isVerdict := answer.FindProvenance(err)
	if !isVerdict {
		return nil
	}
	refusal := p.check(provenance)
	if refusal == nil || !answer.IsRefusal(err, answer.NothingFits) {
		return refusal
	}
	if provenance.Origin == proto.OriginMeasured && !provenance.IsBuiltIn {
		refusal.advice = "by that answer the job does not fit, so try more memory first"
	}
	return refusal
}

// check returns nil if the policy takes answers of all these provenances.
func (p Policy) check(all ...answer.Provenance) *Refusal {
	refusal := &Refusal{isForProduction: p.Production}
	for _, provenance := range all {
		refusal.Doubts = refusal.Doubts.With(p.listDoubts(provenance)...)
		refusal.isOverCard = refusal.isOverCard || provenance.Warnings.Has(warning.OverCard)
		if p.Production {
			refusal.objections = lists.AddNew(refusal.objections, objectToSource(provenance)...)
			continue
		}
		refusal.isSimulated = refusal.isSimulated || (isSimulated(provenance) && !p.AllowSimulated)
		refusal.isImported = refusal.isImported || (provenance.Origin == proto.OriginImported && !p.AllowImported)
	}
	if len(refusal.Doubts)+len(refusal.objections) == 0 && !refusal.isSimulated {
		return nil
	}
	return refusal
}

// listDoubts returns those doubts about an answer that the policy does not lift.
func (p Policy) listDoubts(provenance answer.Provenance) warning.List {
	doubts := provenance.Warnings.Doubts()
	isImported := provenance.Origin == proto.OriginImported
	switch {
	case p.Production:
		return doubts
	case p.AllowUntrusted:
		return nil
	case provenance.IsBuiltIn: // it was chosen, since it has the doubt stand_in wherever it was not
		doubts = doubts.Without(warning.OtherCard)
	}
	if p.AllowExtrapolated {
		if doubts.Has(warning.Extrapolated) { // no run can have tested such a size
			doubts = doubts.Without(warning.Untested)
		}
		doubts = doubts.Without(warning.Extrapolated, warning.BeyondSweep)
	}
	switch {
	case isImported && p.AllowImported:
		return doubts.Without(warning.Untested)
	case isImported && !doubts.Has(warning.Untested):
		return doubts.With(wording.UntestedImport())
	}
	return doubts
}

// isSimulated also knows a virtual GPU whose agent has claimed to measure. An import is asked for as such.
func isSimulated(provenance answer.Provenance) bool {
	isClaimed := provenance.Origin == proto.OriginMeasured && provenance.Warnings.Has(warning.Simulated)
	return provenance.Origin == proto.OriginSimulated || isClaimed
}

// objectToSource says why a source is not for production, however trusted its answer is.
func objectToSource(provenance answer.Provenance) []string {
	switch {
	case provenance.IsBuiltIn:
		return []string{"it comes from the built-in measurements, so ask a fleet that has swept the job"}
	case isSimulated(provenance):
		return []string{"it is simulated, so sweep the job on a real GPU"}
	case provenance.Origin != proto.OriginMeasured:
		return []string{fmt.Sprintf("it is %s, so sweep the job on a real GPU", provenance.Origin)}
	}
	return nil
}
