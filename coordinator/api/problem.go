package api

import (
	"errors"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// Codes for machines; the sentence beside one is for people.
const (
	CodeBadMatrix   = "bad_matrix"
	CodeBadRequest  = "bad_request"
	CodeNotFound    = "not_found"
	CodeRefused     = "refused"
	CodeNoLeader    = "no_leader"
	CodeUnavailable = "unavailable"
	CodeNotCovered  = "not_covered"
	CodeNoToken     = "no_token"
	CodeBadToken    = "bad_token"
	CodeStaleToken  = "stale_token"
	CodeForbidden   = "forbidden"
	CodeUncertain   = "uncertain"
	CodeTooOld      = "too_old"
	CodeNotEmpty    = "not_empty"
	CodeBadBackup   = "bad_backup"
	CodeTooMany     = "too_many"
	CodeInternal    = "internal"

	CodeMethodNotAllowed = "method_not_allowed"
	CodeNotForProduction = "not_for_production"
)

// Problem is the body of every error answer.
type Problem struct {
	// Code is one of the Code constants, Message a sentence that says what to
	// do. Details are a matrix file's problems.
	Code    string          `json:"code"`
	Message string          `json:"message"`
	Details matrix.Problems `json:"details,omitempty"`
	// Cause is set for a few errors.
	Cause        proto.ProblemCause `json:"cause,omitempty" doc:"Tells apart some errors that share a code."`
	LeftToOthers bool               `json:"left_to_others,omitempty" doc:"with nothing_outdated: other teams have outdated matrices"`
	// Why and WaysOut are the parts of Message, if that ends with advice about parameters.
	Why     string   `json:"why,omitempty" doc:"the message without its ways out, if it has any"`
	WaysOut []WayOut `json:"ways_out,omitempty" doc:"the advice that the message ends with"`
	// Reasons and TooLow are those of an answer that was refused as not trusted.
	Reasons []proto.Reason `json:"reasons,omitempty"`
	TooLow  []TooLow       `json:"too_low,omitempty"`
	// SweptVariables are as in a Recommendation, if this is the refusal of one.
	SweptVariables []string `json:"swept_variables,omitempty"`

	status int
	// stamp says how fresh the registry was from which a client got this.
	stamp answer.Stamp
}

// Error is the sentence.
func (p *Problem) Error() string { return p.Message }

// GetStatus is the HTTP status (huma's name for it).
func (p *Problem) GetStatus() int { return p.status }

// NewProblem returns the body of an error answer with this HTTP status.
func NewProblem(status int, code, message string) *Problem {
	return &Problem{Code: code, Message: message, status: status}
}

// CausedBy sets the cause, and returns the problem.
func (p *Problem) CausedBy(cause proto.ProblemCause) *Problem {
	p.Cause = cause
	return p
}

// HasCause reports whether an error is a coordinator's, with one of these causes.
func HasCause(err error, causes ...proto.ProblemCause) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && slices.Contains(causes, p.Cause)
}

// IsBusy reports whether a coordinator refused a question because others were running.
func IsBusy(err error) bool { return HasCause(err, proto.ProblemBusy) }

// TookTooLong reports whether a coordinator gave a question up after its time limit.
func TookTooLong(err error) bool { return HasCause(err, proto.ProblemTooSlow) }

// IsCatchingUp reports whether a coordinator refused a request because it has not caught up since its start.
func IsCatchingUp(err error) bool { return HasCause(err, proto.ProblemCatchingUp) }
