package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/quota"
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
func passQuotas[T production.Document](document T, err error) (none T, _ error) {
	if err != nil {
		return none, passRefusal(err)
	}
	if refusal := production.CheckQuotas(document); refusal != nil {
		return none, notForProduction(refusal)
	}
	return document, nil
}

// passRefusal returns what a question for production is told of an error. That may be this coordinator's own
// *quota.Refusal, or an older one's *Problem.
func passRefusal(err error) error {
	verdict := err
	p, isProblem := errors.AsType[*Problem](err)
	if isProblem {
		verdict = &quota.Refusal{Code: quota.Code(p.Code), Why: p.Message}
	}
	if refusal := production.CheckVerdict(verdict); refusal != nil {
		return notForProduction(refusal)
	}
	if refused, ok := errors.AsType[*quota.Refusal](err); ok {
		return problem(statusOf(refused.Code), string(refused.Code), production.DropWaysOut(refused.Why))
	}
	if isProblem {
		p.Message = production.DropWaysOut(p.Message)
	}
	return err
}

// checkFormulas returns nil if a list has formulas, and all are safe for production.
func checkFormulas(list CoefficientList) error {
	if len(list.Coefficients) > 0 {
		return notForProduction(production.CheckFormulas(list.Coefficients, list.WarningList()))
	}
	message := "no formula matches"
	if len(list.Missing) > 0 {
		message += ": " + production.DropWaysOut(list.Missing[len(list.Missing)-1].Message) // the most specific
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
	return notForProduction(production.CheckOrigins(found.Coefficients))
}
