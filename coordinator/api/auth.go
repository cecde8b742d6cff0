package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// Role is what the bearer of a token may do; each role may all that the ones
// before it may.
type Role string

const (
	// RoleRead asks: every GET.
	RoleRead Role = "read"
	// RoleJob also reports how a job fared.
	RoleJob Role = "job"
	// RoleWrite submits and cancels too.
	RoleWrite Role = "write"
	// RoleAdmin changes the cluster itself and restores its state.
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

// may reports whether r includes other.
func (r Role) may(other Role) bool {
	roles := []Role{RoleRead, RoleJob, RoleWrite, RoleAdmin} // any other may nothing that needs a role
	return slices.Index(roles, r) >= slices.Index(roles, other)
}

// roleFor is what a request needs; "" for what everybody may ask: whether the
// process lives, and what the API looks like. Unknown paths need a token too.
func roleFor(method, path string) Role {
	read := method == http.MethodGet || method == http.MethodHead
	switch {
	case read && (path == "/healthz" || path == "/readyz" || strings.HasPrefix(path, "/openapi")):
		return ""
	case read && path == backupPath: // all there is, in one file
		return RoleAdmin
	case read:
		return RoleRead
	case path == reportsPath:
		return RoleJob
	}
	// Writes below these paths change the cluster itself, or delete data.
	for _, prefix := range []string{"/v1/cluster", "/v1/backup", "/v1/restore", "/v1/registry", "/v1/retract", collectPath} {
		if path == prefix || strings.HasPrefix(path, prefix+"/") {
			return RoleAdmin
		}
	}
	return RoleWrite
}

// describeTokens says in the OpenAPI document how a token is shown. A coordinator
// on the loopback interface may want none, so none is an alternative.
func describeTokens(config *huma.Config) {
	config.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer",
		Description: "Create one with fleetctl token new. Roles: read can query, job can also report, " +
			"write can also submit and cancel, admin can also change the cluster and take backups."}}
	config.Security = []map[string][]string{{"token": {}}, {}}
}

// authenticate returns the holder of a request's token, and a refusal unless their role is
// enough. Each coordinator asks for itself: what a follower passes on
// carries the caller's own token, and the leader judges it again.
func (s *server) authenticate(r *http.Request) (Holder, *Problem) {
	need := roleFor(r.Method, r.URL.Path)
	if s.Tokens == nil || need == "" {
		return Holder{}, nil
	}
	token, ok := bearer(r.Header)
	if !ok {
		return Holder{}, problem(http.StatusUnauthorized, CodeNoToken, "this coordinator requires a token: set $OOMFLEET_TOKEN_FILE, or send Authorization: Bearer")
	}
	var p *Problem
	holder, err := s.Tokens.Check(token, time.Now())
	switch {
	case errors.Is(err, ErrStaleToken):
		p = problem(http.StatusUnauthorized, CodeStaleToken, "this token has expired; make a new one with fleetctl token new")
	case err != nil:
		p = problem(http.StatusUnauthorized, CodeBadToken, "this token is unknown to coordinator "+s.ID+": it was revoked, or its line is missing from this coordinator's api.tokens_file")
	case !holder.Role.may(need):
		p = problem(http.StatusForbidden, CodeForbidden, "a token with the role "+string(holder.Role)+" may not do this; it needs the role "+string(need))
	}
	return holder, p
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
