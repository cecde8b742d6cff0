package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/production"
	"github.com/oomfleet/oomfleet/proto"
)

// Package production has the rule. This file applies it to the routes that have the parameter.

const paramProduction = "production"

// quotaQuery is the parameters of a question for a quota.
type quotaQuery interface {
	askedWorkload() string
	isForProduction() bool
}

func (q *SubjectQuery) isForProduction() bool { return q.Production }

// refuseEmptyProduction keeps "production" without a value from being taken for false, as huma would.
func refuseEmptyProduction(given url.Values) *Problem {
	if given.Has(paramProduction) && given.Get(paramProduction) == "" {
		return problem(http.StatusUnprocessableEntity, CodeBadRequest, "production has no value: write production=true")
	}
	return nil
}

// notForProduction returns the answer to a refusal, or nil for none. One from a stale coordinator has the status 503,
// on which clients ask the next.
func notForProduction(refusal *production.Refusal) error {
	switch {
	case refusal == nil:
		return nil
	case refusal.IsStale:
		return problem(http.StatusServiceUnavailable, CodeNotForProduction, refusal.Error())
	}
	return problem(http.StatusUnprocessableEntity, CodeNotForProduction, refusal.Error())
}

// passQuotas returns a question's result if it is safe for production, and an error otherwise.
func passQuotas[T production.Document](out *body[T], err error) (*body[T], error) {
	if p, isRefused := errors.AsType[*Problem](err); isRefused { // these ways out would be refused too
		p.Message = strings.TrimSuffix(p.Message, ", or ask to extrapolate")
		p.Message = strings.TrimSuffix(p.Message, ", or use the built-in data (--server none)")
	}
	if err == nil {
		err = notForProduction(production.CheckQuotas(out.Body))
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// checkFormulas returns nil if a list has formulas, and all are safe for production.
func checkFormulas(list CoefficientList) error {
	if len(list.Coefficients) > 0 {
		return notForProduction(production.CheckFormulas(list.Coefficients, list.WarningList()))
	}
	message := "no formula matches"
	if len(list.Missing) > 0 {
		message += ": " + list.Missing[len(list.Missing)-1].Message // the most specific
	}
	return problem(http.StatusNotFound, CodeNotFound, message)
}

// productionTargets are those that a list for production has by default. The others have no safety margin.
func productionTargets() []string { return []string{proto.TargetCap, proto.TargetReserve} }

// collectForProduction leaves out the peaks, and prefers measured formulas, unless the request says otherwise.
// Other origins count only if they are all there is, so that the refusal can name them.
func (d *adviser) collectForProduction(ctx context.Context, in *coefficientsRequest) (foundFormulas, error) {
	limits := *in
	if len(limits.Target) == 0 {
		limits.Target = productionTargets()
	}
	if limits.Origin == "" {
		measured := limits
		measured.Origin = string(proto.OriginMeasured)
		found, err := d.collectFormulas(ctx, &measured)
		if err == nil && len(found.Coefficients) > 0 {
			return found, nil
		}
	}
	return d.collectFormulas(ctx, &limits)
}
