package api

import (
	"net/http"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// LeftOut names a piece of a cap or reserve that a list lacks, because it is not trusted.
type LeftOut struct {
	Group     proto.Group     `json:"group"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Origin    proto.Origin    `json:"origin"`
	Target    string          `json:"target"`
	Domain    proto.Domain    `json:"domain"`
	Reasons   []proto.Reason  `json:"reasons"`
}

// PassFormulas returns what a policy takes of a list, or an error if that is no answer. isForOneJob is as for
// trust.Policy.SortFormulas.
func PassFormulas(policy trust.Policy, list CoefficientList, isForOneJob bool) (CoefficientList, error) {
	if policy.Production && len(list.Coefficients) == 0 {
		return CoefficientList{}, refuseEmptyList(list)
	}
	sorted, refusal := policy.SortFormulas(list.Coefficients, isForOneJob)
	if refusal != nil {
		p := ProblemOfDistrust(refusal)
		p.TooLow = list.TooLow
		return CoefficientList{}, p
	}
	if len(sorted.Kept) == len(list.Coefficients) {
		return list, nil
	}
	list.Coefficients = sorted.Kept
	list.LeftOut = append(list.LeftOut, lists.Map(sorted.Untrusted, nameLeftOut)...)
	warnings := listWarningsOfRest(list.WarningList(), sorted)
	list.Trusted = warnings.Trusted()
	list.Reasons = warnings.Reasons()
	return list, nil
}

func nameLeftOut(c proto.Coefficients) LeftOut {
	return LeftOut{
		Group: c.Group, QuotaKind: c.QuotaKind, Origin: c.Origin, Target: c.Target, Domain: c.Domain,
		Reasons: formulaset.Warnings(c).Doubts().Reasons(),
	}
}

// listWarningsOfRest returns the warnings of a list without the pieces that were left out. whole are those from before.
func listWarningsOfRest(whole warning.List, sorted trust.Sorted) warning.List {
	ofLeftOut := formulaset.Set(slices.Concat(sorted.Untrusted, sorted.Simulated)).Warnings()
	isOwnNote := func(w warning.Warning) bool {
		isSame := func(other warning.Warning) bool { return other.Reason == w.Reason }
		return w.IsNote() && !slices.ContainsFunc(ofLeftOut, isSame)
	}
	warnings := formulaset.Set(sorted.Kept).Warnings().With(lists.Keep(whole, isOwnNote)...)
	if len(sorted.Simulated) > 0 {
		warnings = warnings.With(wording.Remark("simulated formulas are left out; origin=simulated lists them"))
	}
	return warnings
}

// refuseEmptyList is for production, to which an empty list is no answer.
func refuseEmptyList(list CoefficientList) error {
	message := "no formula matches"
	if len(list.Missing) > 0 {
		message += ": " + list.Missing[len(list.Missing)-1].Message // the most specific
	}
	return NewProblem(http.StatusNotFound, CodeNotFound, message)
}
