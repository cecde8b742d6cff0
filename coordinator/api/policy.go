package api

import (
	"errors"
	"net/http"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
)

// This file and policyformulas.go hold an answer against the rule for trust. The server does that before it sends one,
// and the client once more.

// ProblemOfDistrust returns the answer to a refusal. One from a stale coordinator has the status 503, on which
// clients ask the next.
func ProblemOfDistrust(refusal *trust.Refusal) *Problem {
	p := NewProblem(http.StatusUnprocessableEntity, CodeNotForProduction, refusal.Error())
	p.Reasons = refusal.Doubts.Reasons()
	switch {
	case refusal.IsStale():
		p.status = http.StatusServiceUnavailable
	case refusal.DoesNotFit():
		p.Code = string(answer.NothingFits)
	}
	return p
}

// PassQuotas returns a question's result if a policy takes it, and an error otherwise.
func PassQuotas[T trust.Document](policy trust.Policy, document T, err error) (none T, _ error) {
	if err != nil {
		return none, PassError(policy, err)
	}
	refusal := trust.CheckQuotas(policy, document)
	if refusal == nil {
		return document, nil
	}

	p := ProblemOfDistrust(refusal)
	if measuring := answer.FindMeasuring(document); measuring != nil && refusal.HasOnlyDoubts() {
		p.AddWayOut(answer.WayToMeasure(measuring.Command))
	}
	return none, p
}

// PassError returns what somebody with a policy is told of the error that their question has ended in.
func PassError(policy trust.Policy, err error) error {
	if refusal := policy.CheckVerdict(err); refusal != nil {
		return ProblemOfDistrust(refusal)
	}
	refused, isRefusal := errors.AsType[*answer.Refusal](err)
	if !isRefusal {
		return err
	}
	if policy.Production {
		refused = refused.ForProduction()
	}
	return ProblemOfRefusal(refused)
}
