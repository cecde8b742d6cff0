package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
)

// Package trust has the rule. This file and trustformulas.go apply it to the routes that give an amount.

// TrustQuery has the parameters by which a request asks for less than a trusted answer, or for more. They are declared
// here for the OpenAPI document, and read by withPolicy. It is exported for huma, like SubjectQuery.
type TrustQuery struct {
	AllowUntrusted bool `query:"allow_untrusted"`
	Production     bool `query:"production"`
}

type policyKey struct{}

// withPolicy returns the request with the policy that its parameters ask for. It refuses one of them without a value,
// which huma would take for false.
func (s *server) withPolicy(r *http.Request, given url.Values) (*http.Request, *Problem) {
	for _, name := range []string{trust.ParamAllowUntrusted, trust.ParamProduction} {
		if given.Has(name) && given.Get(name) == "" {
			return r, problem(http.StatusUnprocessableEntity, CodeBadRequest, name+" has no value: write "+name+"=true")
		}
	}
	policy := trust.ReadPolicy(given)
	policy.AllowSimulated = policy.AllowSimulated || s.AllowSimulated
	return r.WithContext(context.WithValue(r.Context(), policyKey{}, policy)), nil
}

// policyOf returns the policy of a request. Without one, it returns the default.
func policyOf(ctx context.Context) trust.Policy {
	policy, _ := ctx.Value(policyKey{}).(trust.Policy)
	return policy
}

// refuse returns the answer to a refusal. One from a stale coordinator has the status 503, on which clients ask the
// next.
func refuse(refusal *trust.Refusal) *Problem {
	p := problem(http.StatusUnprocessableEntity, CodeNotForProduction, refusal.Error())
	p.Reasons = refusal.Doubts.Reasons()
	switch {
	case refusal.IsStale():
		p.status = http.StatusServiceUnavailable
	case refusal.DoesNotFit():
		p.Code = string(answer.NothingFits)
	}
	return p
}

// passQuotas returns a question's result if a policy takes it, and an error otherwise.
func passQuotas[T trust.Document](policy trust.Policy, document T, err error) (none T, _ error) {
	if err != nil {
		return none, passError(policy, err)
	}
	if refusal := trust.CheckQuotas(policy, document); refusal != nil {
		return none, refuse(refusal)
	}
	return document, nil
}

// passError returns what somebody with a policy is told of the error that their question has ended in.
func passError(policy trust.Policy, err error) error {
	if refusal := policy.CheckVerdict(err); refusal != nil {
		return refuse(refusal)
	}
	refused, isRefusal := errors.AsType[*answer.Refusal](err)
	if !isRefusal {
		return err
	}
	if policy.Production {
		refused = refused.ForProduction()
	}
	return problemOfRefusal(refused)
}
