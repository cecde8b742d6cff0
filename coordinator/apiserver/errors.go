package apiserver

import (
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// uncertain is the answer to a write whose fate nobody knows.
func uncertain() *api.Problem {
	return api.NewProblem(http.StatusServiceUnavailable, api.CodeUncertain,
		"the leader was lost during the request, so it may or may not have been done; "+
			"repeating the same request is safe, but check matrix list before you start a new sweep")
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
func (s *server) problemOf(err error) *api.Problem { return s.problemAt("", err) }

// problemAt is problemOf for a request that needs one part of the fleet besides
// the registry: where that is why there is no answer, the answer names it.
func (s *server) problemAt(part string, err error) *api.Problem {
	var known *api.Problem
	var bad matrix.Problems
	var refused *coordinator.RefusedError
	var notOwned *ownership.Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &bad):
		p := api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadMatrix, "the matrix file has errors")
		p.Details = bad
		return p
	case errors.As(err, &notOwned):
		return forbidden(notOwned.Error()).CausedBy(proto.ProblemOtherTeam)
	case errors.As(err, &refused):
		p := api.NewProblem(http.StatusConflict, api.CodeRefused, refused.Why).CausedBy(refused.Cause)
		p.LeftToOthers = refused.LeftToOthers
		return p
	case errors.Is(err, coordinator.ErrUnknownSweep):
		return api.NewProblem(http.StatusNotFound, api.CodeNotFound, "there is no such sweep; matrix list shows them")
	case errors.Is(err, coordinator.ErrUnknownAgent):
		return api.NewProblem(http.StatusNotFound, api.CodeNotFound, err.Error()+"; agents list shows them")
	case errors.Is(err, diff.ErrInput):
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest, err.Error())
	case errors.Is(err, registry.ErrUncertain):
		return uncertain()
	case errors.Is(err, registry.ErrNotLeader), errors.Is(err, registry.ErrClosed):
		return noLeader()
	case errors.Is(err, registry.ErrOldMember):
		return api.NewProblem(http.StatusConflict, api.CodeRefused, describeOldMember(err))
	case errors.Is(err, registry.ErrTooLarge):
		return api.NewProblem(http.StatusRequestEntityTooLarge, api.CodeRefused,
			"the matrix has too many cells for one submission; split it")
	case errors.Is(err, trace.ErrNoLink):
		return api.NewProblem(http.StatusConflict, api.CodeRefused,
			"the trace store cannot give download links (it is a folder, or listens only on loopback): "+
				"fetch the trace through a coordinator, or set traces.public_url in the coordinators' configuration")
	case errors.Is(err, trace.ErrNotFound):
		return api.NewProblem(http.StatusNotFound, api.CodeNotFound, "the trace store has no such trace")
	}
	s.Log.Error("request failed", "error", err)
	if errors.Is(err, coordinator.ErrAgentsUnknown) {
		part = partQueue
	}
	if part == "" {
		return unavailable("a service that the coordinator needs is unavailable; the coordinator's log says which")
	}
	return unavailable(part + " is unavailable: check that it is running and that its address and keys are right; " +
		"the coordinator's log has details")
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

var _ huma.StatusError = (*api.Problem)(nil)
