package api

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/proto"
)

// AllowUntrusted adds allow_untrusted=true to each of the client's questions for a quota or for coefficients. They then
// get estimates too, which may be too low. Call it before the first request.
func (c *Client) AllowUntrusted() { c.options = append(c.options, trust.ParamAllowUntrusted) }

// RequireProduction adds production=true in the same way. The questions then fail unless the answer is trusted, and a
// fleet has measured it on a real GPU, whatever else they ask for.
func (c *Client) RequireProduction() { c.options = append(c.options, trust.ParamProduction) }

// IsNotForProduction reports whether the fleet has an answer, and refused it as untrusted or simulated. It is false if
// only coordinators without a leader said so, since they cannot speak for the fleet.
func IsNotForProduction(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Code == CodeNotForProduction && isRefusal(p)
}

// askUnderPolicy sends a question with the client's options, and returns the policy that it has asked for.
//
// The caller holds the answer against that policy too, as a second guard. Only the coordinator knows whether it may
// give simulated amounts.
func askUnderPolicy[T any](
	ctx context.Context, c *Client, r request, question url.Values,
) (T, trust.Policy, error) {
	query := url.Values{}
	maps.Copy(query, question)
	for _, option := range c.options {
		query.Set(option, "true")
	}
	policy := trust.ReadPolicy(query)
	policy.AllowSimulated = true
	r.path += "?" + query.Encode()
	document, err := exchange[T](ctx, c, r, nil)
	return document, policy, err
}

func askForQuotas[T trust.Document](ctx context.Context, c *Client, path string, question url.Values) (T, error) {
	r := request{method: http.MethodGet, path: path, isQuestion: true}
	document, policy, err := askUnderPolicy[T](ctx, c, r, question)
	return PassQuotas(policy, document, err)
}

// Coefficients reads coefficients; see apiserver.CoefficientQuery for the filters. Pieces that are not trusted are left
// out, and named in LeftOut.
func (c *Client) Coefficients(ctx context.Context, filter url.Values) (CoefficientList, error) {
	r := request{method: http.MethodGet, path: "/v1/coefficients"}
	list, policy, err := askUnderPolicy[CoefficientList](ctx, c, r, filter)
	if err != nil {
		return CoefficientList{}, err
	}
	return PassFormulas(policy, list, isForOneJob(filter))
}

// AllCoefficients reads coefficients as records: those of every origin that the filter allows, trusted or not. It also
// returns the formulas that groups lack.
func (c *Client) AllCoefficients(
	ctx context.Context, filter url.Values,
) (all []proto.Coefficients, missing []proto.MissingFormula, _ error) {
	query := url.Values{}
	maps.Copy(query, filter)
	query.Set(trust.ParamAllowUntrusted, "true")
	for _, origin := range []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported} {
		if wanted := filter.Get("origin"); wanted != "" && wanted != string(origin) {
			continue
		}
		query.Set("origin", string(origin))
		list, err := c.Coefficients(ctx, query)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, list.Coefficients...)
		missing = append(missing, list.Missing...)
	}
	explainsEmptyList := func(m proto.MissingFormula) bool { return m.Group.Workload.Name == "" }
	return all, slices.DeleteFunc(missing, explainsEmptyList), nil
}

// isForOneJob is formulalookup.Found.IsForOneJob for a request's parameters.
func isForOneJob(filter url.Values) bool {
	revision := filter.Get("revision")
	return filter.Has("env") || (revision != "" && revision != "0")
}
