package api

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/advice/production"
	"github.com/oomfleet/oomfleet/proto"
)

// RequireProduction adds production=true to each of the client's questions for a quota or for coefficients. They then
// fail unless the answer is trusted, and a fleet has measured it on a real GPU. Call it before the first request.
func (c *Client) RequireProduction() { c.production = true }

// IsNotForProduction reports whether the fleet has an answer, and refused it as not safe for production. It is false
// if only coordinators without a leader said so, since they cannot speak for the fleet.
func IsNotForProduction(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.Code == CodeNotForProduction && isRefusal(p)
}

// withProduction returns a copy of a question as the client sends it, and whether that is for production.
func (c *Client) withProduction(question url.Values) (_ url.Values, isForProduction bool) {
	query := url.Values{}
	maps.Copy(query, question)
	if c.production {
		query.Set(paramProduction, "true")
	}
	isForProduction, err := strconv.ParseBool(query.Get(paramProduction))
	return query, isForProduction && err == nil
}

// askForQuotas sends a question. Coordinators up to release 0.13.0 do not know production, so it applies the same rule
// to their answers itself.
func askForQuotas[T production.Document](
	ctx context.Context, c *Client, path string, question url.Values,
) (T, error) {
	query, isForProduction := c.withProduction(question)
	send := func() (T, error) {
		r := request{method: http.MethodGet, path: path + "?" + query.Encode(), isQuestion: true}
		return exchange[T](ctx, c, r, nil)
	}
	document, err := send()
	if !isForProduction || !HasCause(err, proto.ProblemUnknownParameter) {
		return document, err
	}
	query.Del(paramProduction)
	query.Del("advice")
	return passQuotas(send())
}

// askForFormulas is askForQuotas for a list of coefficients.
func (c *Client) askForFormulas(ctx context.Context, filter url.Values) (CoefficientList, error) {
	query, isForProduction := c.withProduction(filter)
	send := func() (CoefficientList, error) {
		return ask[CoefficientList](ctx, c, http.MethodGet, "/v1/coefficients?"+query.Encode(), nil)
	}
	list, err := send()
	if !isForProduction || !HasCause(err, proto.ProblemUnknownParameter) {
		return list, err
	}
	query.Del(paramProduction)
	if !query.Has("target") {
		query["target"] = productionTargets()
	}
	if query.Get("origin") == "" {
		query.Set("origin", string(proto.OriginMeasured))
	}
	list, err = send()
	if err == nil {
		err = checkFormulas(list)
	}
	if err != nil {
		return CoefficientList{}, err
	}
	return list, nil
}
