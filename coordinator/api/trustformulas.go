package api

import (
	"context"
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

// passFormulas returns what a policy takes of a list, or an error if that is no answer. isForOneJob is as for
// trust.Policy.SortFormulas.
func passFormulas(policy trust.Policy, list CoefficientList, isForOneJob bool) (CoefficientList, error) {
	if policy.Production && len(list.Coefficients) == 0 {
		return CoefficientList{}, refuseEmptyList(list)
	}
	sorted, refusal := policy.SortFormulas(list.Coefficients, isForOneJob)
	if refusal != nil {
		p := refuse(refusal)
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
	return problem(http.StatusNotFound, CodeNotFound, message)
}

// collectForPolicy is collectFormulas. For production, it leaves out the peaks and prefers measured formulas, unless
// the request says otherwise. Other origins then count only if they are all there is, so that the refusal can name
// them.
func (d *adviser) collectForPolicy(ctx context.Context, in *coefficientsRequest) (foundFormulas, error) {
	if !policyOf(ctx).Production {
		return d.collectFormulas(ctx, in)
	}
	limits := *in
	if len(limits.Target) == 0 {
		limits.Target = []string{proto.TargetCap, proto.TargetReserve}
	}
	if limits.Origin == "" {
		measured := limits
		measured.Origin = string(proto.OriginMeasured)
		found, err := d.collectFormulas(ctx, &measured)
		if err == nil && len(found.Coefficients) > 0 {
			return found, nil
		}
	}
	found, err := d.collectFormulas(ctx, &limits)
	if err == nil && len(found.Coefficients) == 0 {
		err = d.refuseOtherOrigins(ctx, in)
	}
	return found, err
}

// refuseOtherOrigins is for a request that has found no formula. It fails if the job has some, but no measured one,
// because another target or size would then be refused too.
func (d *adviser) refuseOtherOrigins(ctx context.Context, in *coefficientsRequest) error {
	wider := *in
	wider.Target = nil
	wider.SeqLen = 0
	wider.Batch = 0
	found, err := d.collectFormulas(ctx, &wider)
	if err != nil {
		return err
	}
	if refusal := trust.CheckOriginsForProduction(found.Coefficients); refusal != nil {
		return refuse(refusal)
	}
	return nil
}
