package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The names of the parameters that every read has.
const (
	paramMaxAge = "max_age"
)

// consistentWithin bounds the wait for a majority.
const consistentWithin = 5 * time.Second

// look takes a view and says where it stands. The age is taken first: a view of
// after is not older than it says.
func (s *server) look() (registry.View, api.Position) {
	age, _ := s.Registry.Standing()
	role := s.role()
	view := s.Registry.View()
	return view, api.Position{AppliedIndex: view.AppliedIndex, AgeSeconds: seconds(age), Role: role}
}

// seconds rounds up to a millisecond: an age is a bound.
func seconds(age time.Duration) float64 { return math.Ceil(age.Seconds()*1000) / 1000 }

// role is what this node is to those who ask. A node that leads or follows and
// has not applied its log yet is of little use, and says so.
func (s *server) role() string {
	_, ready := s.Registry.Standing()
	switch {
	case !ready:
		return protocol.RoleCatchingUp
	case s.leads():
		return protocol.RoleLeader
	}
	return protocol.RoleFollower
}

// queries are the query parameters of each operation, by mux pattern.
type queries map[string]parameters

// parameters are those that an operation takes, sorted, and of them those that
// may be given more than once.
type parameters struct{ names, lists []string }

// queriesOf reads them off the OpenAPI document, after adding to reads what all
// of them take.
func queriesOf(h huma.API) queries {
	out := queries{}
	for path, item := range h.OpenAPI().Paths {
		for _, op := range operationsOf(item) {
			if op.Method == http.MethodGet && ofRegistry(op.OperationID, path) {
				op.Parameters = append(op.Parameters,
					&huma.Param{Name: protocol.ParamConsistent, In: "query",
						Schema:      &huma.Schema{Type: huma.TypeBoolean},
						Description: "linearizable read: the leader answers, including every acknowledged write"},
					&huma.Param{Name: paramMaxAge, In: "query", Schema: &huma.Schema{Type: huma.TypeString},
						Description: "fail if this replica's data may be older than this, like 5s or 500ms"},
					&huma.Param{Name: protocol.HeaderAtLeast, In: "header",
						Schema: &huma.Schema{Type: huma.TypeInteger, Minimum: new(0.0)},
						Description: "minimum raft index to answer from; pass the " + protocol.HeaderIndex +
							" header of a write to read your own write"})
				documentHeaders(op, protocol.HeaderIndex, protocol.HeaderAge, protocol.HeaderRole)
			}
			if op.Method != http.MethodGet {
				documentHeaders(op, protocol.HeaderIndex)
			}
			var takes parameters
			for _, p := range op.Parameters {
				if p.In != "query" {
					continue
				}
				takes.names = append(takes.names, p.Name)
				if p.Schema != nil && p.Schema.Type == huma.TypeArray {
					takes.lists = append(takes.lists, p.Name)
				}
			}
			slices.Sort(takes.names)
			out[op.Method+" "+path] = takes
		}
	}
	return out
}

// ofRegistry reports whether a read answers from this node's replica, at once.
func ofRegistry(id, path string) bool {
	return strings.HasPrefix(path, "/v1/") && !slices.Contains([]string{"trace", "trace-url", "watch", "cluster", "findings"}, id)
}

// refuse names the parameters that an operation does not take, a misspelt filter
// would else select everything; and one that is given twice, of which all but
// one value would else be passed over.
func (q queries) refuse(pattern string, given url.Values) *api.Problem {
	known, ok := q[pattern]
	if !ok {
		return nil // no operation of ours: the mux says so
	}
	names, twice := []string{}, []string{}
	for name, values := range given {
		switch {
		case !slices.Contains(known.names, name):
			names = append(names, strconv.Quote(name))
		case len(values) > 1 && !slices.Contains(known.lists, name):
			twice = append(twice, name)
		}
	}
	switch slices.Sort(names); {
	case len(names) > 0:
		message := fmt.Sprintf("unknown query parameter %s; known here: %s",
			strings.Join(names, ", "), cmp.Or(strings.Join(known.names, ", "), "none"))
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest, message).
			CausedBy(proto.ProblemUnknownParameter)
	case len(twice) > 0:
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
			fmt.Sprintf("query parameter %s is given more than once, and takes one value", slices.Min(twice)))
	}
	return nil
}

// check looks at the parameters of a request, and sees to it that a read is
// answered from a state as new as it asks for.
func (s *server) check(mux *http.ServeMux, known queries) http.Handler {
	return refusing(func(w http.ResponseWriter, r *http.Request) *api.Problem {
		given, err := url.ParseQuery(r.URL.RawQuery)
		if err != nil {
			return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				"the query cannot be read: "+err.Error())
		}
		none, pattern := mux.Handler(r)
		p := known.refuse(pattern, given)
		if pattern == "" {
			p = unknown(w, r, none)
		}
		if p == nil {
			r, p = s.withPolicy(r, given)
		}
		if p == nil {
			r, p = inBytes(r, given)
		}
		if p != nil {
			return p
		}
		if slices.Contains(known[pattern].names, protocol.ParamConsistent) {
			return s.serveRead(w, r, mux, pattern)
		}
		if p := s.refuseWhileCatchingUp(pattern); p != nil {
			return p
		}
		mux.ServeHTTP(w, r)
		return nil
	})
}

// serveRead answers a read of the registry from a state as new as it asks for: this node's, or the leader's.
func (s *server) serveRead(w http.ResponseWriter, r *http.Request, mux http.Handler, pattern string) *api.Problem {
	forbidStaleCopies(w)
	consistent, limit, p := freshness(r.URL.Query())
	switch {
	case p != nil:
		return p
	case !consistent && limit < 0:
	case s.leads(): // also for a bounded age: only a majority knows that this node still leads
		ctx, cancel := context.WithTimeout(r.Context(), consistentWithin)
		defer cancel()
		if err := s.Registry.Consistent(ctx); err != nil {
			s.Log.Info("consistent read was refused", "error", err)
			return noLeader()
		}
	case consistent:
		return s.toLeader(w, r)
	default:
		if age, _ := s.Registry.Standing(); age > limit {
			return api.NewProblem(http.StatusServiceUnavailable, api.CodeTooOld, fmt.Sprintf(
				"this replica may be %s behind, more than the max_age of %s; ask another coordinator, or use consistent=true",
				age.Round(time.Millisecond), limit))
		}
	}
	if p := s.refuseWhileCatchingUp(pattern); p != nil {
		return p
	}
	if p := s.awaitWrite(r); p != nil {
		return p
	}
	if s.lacksSweep(r, pattern) {
		return s.toLeader(w, r)
	}
	_, at := s.look()
	w.Header().Set(protocol.HeaderIndex, strconv.FormatUint(at.AppliedIndex, 10))
	w.Header().Set(protocol.HeaderAge, strconv.FormatFloat(at.AgeSeconds, 'f', -1, 64))
	w.Header().Set(protocol.HeaderRole, at.Role)
	mux.ServeHTTP(w, r)
	return nil
}

// refuseWhileCatchingUp keeps a coordinator from answering from its past. It lets only those requests through
// that ask how the coordinator or its cluster stands.
func (s *server) refuseWhileCatchingUp(pattern string) *api.Problem {
	if s.Registry.CanAnswer() {
		return nil
	}
	method, path, _ := strings.Cut(pattern, " ")
	isAboutState := slices.Contains([]string{"/v1/status", protocol.ClusterPath, protocol.HealthPath}, path)
	switch {
	case isAboutState || !strings.HasPrefix(path, "/v1/"):
		return nil
	case method != http.MethodGet: // only a leader gets these, and clients wait for one
		return noLeader()
	}
	const message = "this coordinator has just started and is catching up with the raft log; " +
		"ask another one, or see fleetctl cluster status if this lasts"
	return unavailable(message).CausedBy(proto.ProblemCatchingUp)
}

// freshness reads the two parameters; a limit below 0 is none.
func freshness(given url.Values) (consistent bool, limit time.Duration, p *api.Problem) {
	limit = -1
	if text := given.Get(protocol.ParamConsistent); text != "" {
		var err error
		if consistent, err = strconv.ParseBool(text); err != nil {
			return false, limit, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				fmt.Sprintf("consistent must be true or false, not %q", text))
		}
	}
	text := given.Get(paramMaxAge)
	if text == "" {
		return consistent, limit, nil
	}
	limit, err := time.ParseDuration(text)
	if number, plain := strconv.ParseFloat(text, 64); plain == nil && number >= 0 && number < 1e9 {
		limit, err = time.Duration(number*float64(time.Second)), nil
	}
	switch {
	case err != nil || limit < 0:
		return consistent, limit, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
			fmt.Sprintf("max_age must be a duration like 5s or 500ms, or a number of seconds, not %q", text))
	case consistent:
		return consistent, limit, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
			"consistent and max_age cannot be used together")
	}
	return consistent, limit, nil
}

func noLeader() *api.Problem {
	return api.NewProblem(http.StatusServiceUnavailable, api.CodeNoLeader,
		"the coordinators are electing a leader; try again in a second")
}

// readyz says whether this node should be asked at all.
func (s *server) readyz(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if s.role() != protocol.RoleCatchingUp {
		fmt.Fprintln(w, "ok")
		return
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	why := "catching up with the log"
	if s.Registry.LeaderID() == "" {
		why = "no leader is known"
	}
	fmt.Fprintln(w, why)
}
