package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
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

func problem(status int, code, message string) *Problem {
	return &Problem{Code: code, Message: message, status: status}
}

func (p *Problem) causedBy(cause proto.ProblemCause) *Problem {
	p.Cause = cause
	return p
}

// HasCause reports whether an error is a coordinator's, with one of these causes.
func HasCause(err error, causes ...proto.ProblemCause) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && slices.Contains(causes, p.Cause)
}

// uncertain is the answer to a write whose fate nobody knows.
func uncertain() *Problem {
	return problem(http.StatusServiceUnavailable, CodeUncertain, "the leader was lost during the request, so it may or may not have been done; repeating the same request is safe, but check matrix list before you start a new sweep")
}

func describeOldMember(err error) string {
	name := "it"
	if old, isNamed := errors.AsType[*registry.OldMemberError](err); isNamed {
		if old.IsTooOld() {
			return old.Error()
		}
		name = "coordinator " + old.ID
	}
	return "a coordinator in the cluster runs an older build that does not support this: upgrade " + name +
		", or remove it if it is permanently down"
}

// problemOf turns an error of the packages below into an answer; what is not
// known to be harmless stays inside and is logged.
func (s *server) problemOf(err error) *Problem { return s.problemAt("", err) }

// problemAt is problemOf for a request that needs one part of the fleet besides
// the registry: where that is why there is no answer, the answer names it.
func (s *server) problemAt(part string, err error) *Problem {
	var known *Problem
	var bad matrix.Problems
	var refused *coordinator.RefusedError
	var notOwned *ownership.Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &bad):
		p := problem(http.StatusUnprocessableEntity, CodeBadMatrix, "the matrix file has errors")
		p.Details = bad
		return p
	case errors.As(err, &notOwned):
		return forbidden(notOwned.Error()).causedBy(proto.ProblemOtherTeam)
	case errors.As(err, &refused):
		p := problem(http.StatusConflict, CodeRefused, refused.Why).causedBy(refused.Cause)
		p.LeftToOthers = refused.LeftToOthers
		return p
	case errors.Is(err, coordinator.ErrUnknownSweep):
		return problem(http.StatusNotFound, CodeNotFound, "there is no such sweep; matrix list shows them")
	case errors.Is(err, coordinator.ErrUnknownAgent):
		return problem(http.StatusNotFound, CodeNotFound, err.Error()+"; agents list shows them")
	case errors.Is(err, diff.ErrInput):
		return problem(http.StatusUnprocessableEntity, CodeBadRequest, err.Error())
	case errors.Is(err, registry.ErrUncertain):
		return uncertain()
	case errors.Is(err, registry.ErrNotLeader), errors.Is(err, registry.ErrClosed):
		return noLeader()
	case errors.Is(err, registry.ErrOldMember):
		return problem(http.StatusConflict, CodeRefused, describeOldMember(err))
	case errors.Is(err, registry.ErrTooLarge):
		return problem(http.StatusRequestEntityTooLarge, CodeRefused, "the matrix has too many cells for one submission; split it")
	case errors.Is(err, trace.ErrNoLink):
		return problem(http.StatusConflict, CodeRefused, "the trace store cannot give download links (it is a folder, or listens only on loopback): "+
			"fetch the trace through a coordinator, or set traces.public_url in the coordinators' configuration")
	case errors.Is(err, trace.ErrNotFound):
		return problem(http.StatusNotFound, CodeNotFound, "the trace store has no such trace")
	}
	s.Log.Error("request failed", "error", err)
	if errors.Is(err, coordinator.ErrAgentsUnknown) {
		part = partQueue
	}
	if part == "" {
		return unavailable("a service that the coordinator needs is unavailable; the coordinator's log says which")
	}
	return unavailable(part + " is unavailable: check that it is running and that its address and keys are right; the coordinator's log has details")
}

// respond is an operation's answer: the document, or the Problem of err.
func respond[T any](s *server, document T, err error) (*body[T], error) {
	return respondAt(s, "", document, err)
}

// respondAt is respond for a request that needs one part of the fleet; see problemAt.
func respondAt[T any](s *server, part string, document T, err error) (*body[T], error) {
	if err != nil {
		return nil, s.problemAt(part, err)
	}
	return &body[T]{document}, nil
}

// The parts that a request may need besides the registry.
const (
	partQueue  = "the queue (NATS)"
	partTraces = "the trace store"
)

var _ huma.StatusError = (*Problem)(nil)
