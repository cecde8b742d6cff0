package apiserver

import (
	"context"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
)

// Package trust has the rule. This file and trustformulas.go apply it to the routes that give an amount, with the
// functions of package api that the client uses too.

// TrustQuery has the parameters by which a request asks for less than a trusted answer, or for more. They are declared
// here for the OpenAPI document, and read by withPolicy. It is exported for huma, like SubjectQuery.
type TrustQuery struct {
	AllowUntrusted bool `query:"allow_untrusted"`
	Production     bool `query:"production"`
}

type policyKey struct{}

// withPolicy returns the request with the policy that its parameters ask for. It refuses one of them without a value,
// which huma would take for false.
func (s *server) withPolicy(r *http.Request, given url.Values) (*http.Request, *api.Problem) {
	for _, name := range []string{trust.ParamAllowUntrusted, trust.ParamProduction} {
		if given.Has(name) && given.Get(name) == "" {
			return r, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				name+" has no value: write "+name+"=true")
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
