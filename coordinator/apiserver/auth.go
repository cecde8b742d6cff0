package apiserver

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Role is what the bearer of a token may do; see listNeeds.
type Role string

const (
	// RoleRead asks: every GET but that of a backup.
	RoleRead Role = "read"
	// RoleJob only asks for quotas and formulas, and reports how a job fared.
	RoleJob Role = "job"
	// RoleWrite may all that those two may, and changes the matrices and imports of its team.
	RoleWrite Role = "write"
	// RoleAdmin may everything.
	RoleAdmin Role = "admin"
)

// ParseRole reads a role's name.
func ParseRole(name string) (Role, error) {
	switch r := Role(name); r {
	case RoleRead, RoleJob, RoleWrite, RoleAdmin:
		return r, nil
	}
	return "", errors.New(`the role must be "read", "job", "write" or "admin"`)
}

// describeTokens says in the OpenAPI document how a token is shown. A coordinator
// on the loopback interface may want none, so none is an alternative.
func describeTokens(config *huma.Config) {
	config.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer",
		Description: "Create one with fleetctl token new. Roles: job can ask for quotas and formulas and report, " +
			"read can query, write can also change its team's matrices and imports, admin can do everything."}}
	config.Security = []map[string][]string{{"token": {}}, {}}
}

// authenticate returns the holder of a request's token, and a refusal unless their role is
// enough. Each coordinator asks for itself: what a follower passes on
// carries the caller's own token, and the leader judges it again.
func (s *server) authenticate(r *http.Request) (Holder, *api.Problem) {
	need := s.rules.needOf(r)
	if s.Tokens == nil || need == needsNothing {
		return Holder{}, nil
	}
	token, ok := bearer(r.Header)
	if !ok {
		return Holder{}, api.NewProblem(http.StatusUnauthorized, api.CodeNoToken,
			"this coordinator requires a token: set $OOMFLEET_TOKEN_FILE, or send Authorization: Bearer")
	}
	var p *api.Problem
	holder, err := s.Tokens.Check(token, time.Now())
	switch {
	case errors.Is(err, ErrStaleToken):
		p = api.NewProblem(http.StatusUnauthorized, api.CodeStaleToken,
			"this token has expired; make a new one with fleetctl token new")
	case err != nil:
		p = api.NewProblem(http.StatusUnauthorized, api.CodeBadToken,
			"this token is unknown to coordinator "+s.ID+": it was revoked, "+
				"or its line is missing from this coordinator's api.tokens_file")
	case !holder.Role.meets(need):
		const form = "a token with the role %s may not do this; it needs the role %s"
		p = forbidden(fmt.Sprintf(form, holder.Role, need.role()))
	}
	return holder, p
}

// withHolder returns the context of a request that has shown a holder's token.
func (s *server) withHolder(r *http.Request, holder Holder) context.Context {
	caller := ownership.Caller{Team: holder.TeamName(), IsAdmin: holder.Role == RoleAdmin}
	if !reads(r) && !isReport(r) {
		caller.Teams = s.Tokens.listTeams()
	}
	return ownership.WithCaller(context.WithValue(r.Context(), tokenNameKey{}, holder.Name), caller)
}

// tokenNameKey is the key under which a request's context holds the name of its token.
type tokenNameKey struct{}

// tokenName returns the name of the token that a request showed, or "" in a fleet without tokens.
func tokenName(ctx context.Context) string {
	name, _ := ctx.Value(tokenNameKey{}).(string)
	return name
}

// bearer reads the one token of a request. Two are none: what stands between may
// have looked at the other.
func bearer(h http.Header) (secret.Text, bool) {
	values := h.Values("Authorization")
	if len(values) != 1 {
		return secret.Text{}, false
	}
	scheme, token, ok := strings.Cut(values[0], " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") || strings.TrimSpace(token) == "" {
		return secret.Text{}, false
	}
	return secret.Of(strings.TrimSpace(token)), true
}
