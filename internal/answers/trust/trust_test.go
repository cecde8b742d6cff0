package trust

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func quotaOf(origin proto.Origin, codes ...warning.Code) answer.Recommendation {
	var r answer.Recommendation
	r.Origin = origin
	return r.WithWarnings(listWarnings(codes...))
}

func listWarnings(codes ...warning.Code) (warnings warning.List) {
	for _, code := range codes {
		warnings = append(warnings, warning.New(code, "because of "+string(code)))
	}
	return warnings
}

func policyOf(t *testing.T, query string) Policy {
	t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	return ReadPolicy(values)
}

func TestEveryDoubtIsRefusedUnlessEstimatesAreAskedFor(t *testing.T) {
	for _, definition := range warning.Definitions() {
		code := definition.Code
		if code == warning.Simulated || code == warning.BuiltIn {
			continue
		}
		r := quotaOf(proto.OriginMeasured, code)
		for _, query := range []string{"", "allow_untrusted=false", "production=true&allow_untrusted=true"} {
			refusal := CheckQuotas(policyOf(t, query), r)
			switch {
			case (refusal == nil) != (definition.Level == proto.LevelNote):
				t.Errorf("%q with the reason %s gives %v", query, code, refusal)
			case refusal == nil:
			case !strings.Contains(refusal.Error(), "because of"), refusal.IsStale() != (code == warning.Stale):
				t.Errorf("%q with the reason %s is refused as %v", query, code, refusal)
			case strings.Contains(refusal.Error(), "allow_untrusted") == strings.Contains(query, "production"):
				t.Errorf("%q must name the option exactly if that would help: %v", query, refusal)
			}
		}
		if refusal := CheckQuotas(Policy{AllowUntrusted: true}, r); refusal != nil {
			t.Errorf("the reason %s is not lifted: %v", code, refusal)
		}
	}
}

func TestANamedSourceLiftsOnlyItsOwnDoubt(t *testing.T) {
	const measured, simulated, imported = proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported
	for _, test := range []struct {
		query string
		quota answer.Recommendation
		// refusal is empty if the answer is given.
		refusal string
	}{
		{"", quotaOf(measured, warning.BuiltIn, warning.OtherCard), ""},
		{"", quotaOf(measured, warning.BuiltIn, warning.StandIn), "stand_in"},
		{"", quotaOf(measured, warning.BuiltIn, warning.Untested), "untested"},
		{"", quotaOf(measured, warning.OtherCard), "other_card"},

		{"", quotaOf(simulated, warning.Simulated), "origin=simulated"},
		{"", quotaOf(measured, warning.Simulated), "origin=simulated"},
		{"allow_untrusted=true", quotaOf(simulated, warning.Simulated), "origin=simulated"},
		{"origin=simulated", quotaOf(simulated, warning.Simulated), ""},
		{"origin=simulated", quotaOf(simulated, warning.Simulated, warning.Untested), "untested"},

		{"", quotaOf(imported, warning.Untested), "origin=imported"},
		{"", quotaOf(imported), "imported runs"},
		{"allow_untrusted=true", quotaOf(imported, warning.Untested), ""},
		{"origin=imported", quotaOf(imported, warning.Untested), ""},
		{"origin=imported", quotaOf(imported, warning.Untested, warning.Simulated), ""},
		{"origin=imported", quotaOf(imported, warning.Untested, warning.Unreliable), "unreliable"},
		{"origin=imported", quotaOf(imported, warning.Untested, warning.Extrapolated), "extrapolated"},
		{"origin=imported", quotaOf(imported, warning.Untested, warning.NotCovered), "not_covered"},

		{"extrapolate=true", quotaOf(measured, warning.BeyondSweep), ""},
		{"extrapolate=true", quotaOf(measured, warning.Extrapolated, warning.Untested), ""},
		{"extrapolate=true", quotaOf(measured, warning.Untested), "untested"},
		{"extrapolate=true", quotaOf(measured, warning.BeyondSweep, warning.OutOfDate), "out_of_date"},
		{"extrapolate=true", quotaOf(imported, warning.Extrapolated, warning.Untested), "origin=imported"},
		{"extrapolate=true&origin=imported", quotaOf(imported, warning.Extrapolated, warning.Untested), ""},
	} {
		refusal := CheckQuotas(policyOf(t, test.query), test.quota)
		isRight := (refusal == nil) == (test.refusal == "")
		if !isRight || (refusal != nil && !strings.Contains(refusal.Error(), test.refusal)) {
			t.Errorf("%q for %s with %v: got %v, want %q", test.query, test.quota.Origin, test.quota.Reasons, refusal,
				test.refusal)
		}
		if CheckQuotas(policyOf(t, test.query+"&production=true"), test.quota) == nil {
			t.Errorf("%q for %s with %v passes for production", test.query, test.quota.Origin, test.quota.Reasons)
		}
	}
}

func TestAnAnswerThatIsNotMarkedAsTrustedNeedsNoReasonToBeRefused(t *testing.T) {
	r := quotaOf(proto.OriginMeasured)
	r.Trusted = false
	if CheckQuotas(Policy{}, r) == nil {
		t.Error("it passes")
	}
}

func TestAJobDoesNotFitOnlyIfNothingElseIsInDoubt(t *testing.T) {
	filledCard := []warning.Code{warning.SweepFailed, warning.OverCard}
	for want, quotas := range map[bool][]answer.Recommendation{
		true: {quotaOf(proto.OriginMeasured, filledCard...)},
		false: {
			quotaOf(proto.OriginSimulated, filledCard...),
			quotaOf(proto.OriginMeasured, append(filledCard, warning.OutOfDate)...),
			quotaOf(proto.OriginMeasured, warning.SweepFailed),
			quotaOf(proto.OriginMeasured, warning.BeyondSweep, warning.OverCard),
		},
	} {
		for _, r := range quotas {
			if refusal := CheckQuotas(Policy{}, r); refusal.DoesNotFit() != want {
				t.Errorf("%s with %v: %v", r.Origin, r.Reasons, refusal)
			}
		}
	}
}

func TestEveryQuotaThatSizesAJobIsJudged(t *testing.T) {
	good := quotaOf(proto.OriginMeasured)
	bad := quotaOf(proto.OriginMeasured, warning.BeyondSweep)
	for name, refusal := range map[string]*Refusal{
		"the largest size": CheckQuotas(Policy{}, answer.Largest{At: bad}),
		"replicas":         CheckQuotas(Policy{}, answer.Replicas{At: bad}),
		"the first side":   CheckQuotas(Policy{}, answer.SideBySide{A: bad, B: good}),
		"the second side":  CheckQuotas(Policy{}, answer.SideBySide{A: good, B: bad}),
	} {
		if refusal == nil {
			t.Errorf("%s passes", name)
		}
	}
	if refusal := CheckQuotas(Policy{}, answer.Largest{At: good, Next: &bad}); refusal != nil {
		t.Errorf("the size that does not fit needs no trust: %v", refusal)
	}
}

func TestARefusalNamesTheGravestReasonsAndCountsTheRest(t *testing.T) {
	var warnings warning.List
	for i := range 6 {
		warnings = append(warnings, warning.New(warning.Untested, fmt.Sprint(i)))
	}
	r := quotaOf(proto.OriginMeasured).WithWarnings(append(warnings, warning.New(warning.TooLow, "too low")))
	const want = "the answer is not safe for production: too low; 0; 1; 2; 3; and 2 more reasons"
	if got := CheckQuotas(Policy{Production: true}, r).Error(); got != want {
		t.Errorf("got %q", got)
	}
}

func TestAVerdictIsJudgedLikeAQuota(t *testing.T) {
	const verdict = "it needs 9 GiB"
	on := func(r answer.Recommendation) error {
		return answer.AddToRefusal(answer.ProvenanceOf(r).Refusef(answer.NothingFits, verdict), "; use chunks")
	}
	stale := on(quotaOf(proto.OriginMeasured, warning.Stale))
	for want, err := range map[string]error{
		"simulated": on(quotaOf(proto.OriginSimulated)),
		"imported":  answer.Provenance{Origin: proto.OriginImported}.Refusef(answer.OutsideDomain, verdict),

		"stale; by that answer the job does not fit": stale,
	} {
		for _, policy := range []Policy{{}, {Production: true}} {
			said := fmt.Sprint(policy.CheckVerdict(err))
			if !strings.Contains(said, want) || strings.Contains(said, verdict) {
				t.Errorf("%+v: got %s, want %q", policy, said, want)
			}
		}
	}
	for _, err := range []error{on(quotaOf(proto.OriginMeasured)), answer.Refusef(answer.NotCovered, "no sweep")} {
		if refusal := (Policy{}).CheckVerdict(err); refusal != nil {
			t.Errorf("%v becomes %v", err, refusal)
		}
	}
	if refusal := (Policy{AllowUntrusted: true}).CheckVerdict(stale); refusal != nil {
		t.Errorf("whoever takes estimates gets %v", refusal)
	}
}
