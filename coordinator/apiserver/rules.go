package apiserver

import (
	"net/http"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
)

// need is the kind of token that a route takes.
type need int

const (
	// needsNothing is for whether the process lives, and what the API looks like.
	needsNothing need = iota
	// needsAnyToken is for quotas and formulas.
	needsAnyToken
	needsRead
	needsJob
	needsWrite
	needsAdmin
)

// listNeeds returns the rule of each route, by its pattern. Any other GET needs the role read, and any other write
// needs an admin. A write below a sweep's path also needs the team of its matrix; see refuseOtherTeam.
func listNeeds() map[string]need {
	return map[string]need{
		"GET /healthz": needsNothing,
		"GET /readyz":  needsNothing,

		"GET /v1/quota":        needsAnyToken,
		"GET /v1/quota/":       needsAnyToken,
		"GET /v1/formula":      needsAnyToken,
		"GET /v1/coefficients": needsAnyToken,

		"POST " + protocol.ReportsPath: needsJob,

		// The coordinator checks the team for these two, since their bodies say what they change.
		"POST /v1/sweeps":       needsWrite,
		"POST /v1/coefficients": needsWrite,

		"POST " + sweepPath + "/cancel":      needsWrite,
		"POST " + sweepPath + "/repeat":      needsWrite,
		"POST " + sweepPath + "/acknowledge": needsWrite,
		"POST " + sweepPath + "/dismiss":     needsWrite,

		// These only add real runs.
		"POST /v1/quota":       needsWrite,
		"POST /v1/checks":      needsWrite,
		"POST /v1/traces/heal": needsWrite,

		"GET " + protocol.BackupPath: needsAdmin, // all there is, in one file
	}
}

// rules finds what a request needs.
type rules struct {
	patterns *http.ServeMux
	needs    map[string]need
}

func newRules() rules {
	r := rules{http.NewServeMux(), listNeeds()}
	for pattern := range r.needs {
		r.patterns.Handle(pattern, http.NotFoundHandler()) // only the patterns are used
	}
	return r
}

func (all rules) needOf(r *http.Request) need {
	_, pattern := all.patterns.Handler(r)
	if n, isListed := all.needs[pattern]; isListed {
		return n
	}
	switch {
	case !reads(r):
		return needsAdmin
	case strings.HasPrefix(r.URL.Path, "/openapi"):
		return needsNothing
	}
	return needsRead
}

// meets reports whether a role is enough.
func (r Role) meets(n need) bool {
	switch r {
	case RoleRead:
		return n <= needsRead
	case RoleJob:
		return n <= needsAnyToken || n == needsJob
	case RoleWrite:
		return n <= needsWrite
	}
	return r == RoleAdmin
}

// role returns the one to ask an operator for.
func (n need) role() Role {
	return map[need]Role{needsRead: RoleRead, needsJob: RoleJob, needsWrite: RoleWrite, needsAdmin: RoleAdmin}[n]
}

// ifOwn passes on all but the writes to another team's sweep.
func (s *server) ifOwn(next http.Handler) http.HandlerFunc {
	return refusing(func(w http.ResponseWriter, r *http.Request) *api.Problem {
		refusal := s.refuseOtherTeam(r)
		if refusal == nil {
			next.ServeHTTP(w, r)
		}
		return refusal
	})
}

// refuseOtherTeam goes by the leader's view, since only the leader takes writes.
func (s *server) refuseOtherTeam(r *http.Request) *api.Problem {
	rest, isOfSweep := strings.CutPrefix(r.URL.Path, "/v1/sweeps/")
	if !isOfSweep || reads(r) {
		return nil
	}
	id, _, _ := strings.Cut(rest, "/")
	view := s.Registry.View()
	sweep := view.Sweeps[proto.MatrixID(id)]
	if sweep == nil {
		return nil // the route says so
	}
	if err := ownership.CallerOf(r.Context()).CheckSweep(view, sweep); err != nil {
		return s.problemOf(err)
	}
	return nil
}

func forbidden(why string) *api.Problem {
	return api.NewProblem(http.StatusForbidden, api.CodeForbidden, why)
}
