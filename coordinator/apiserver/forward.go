package apiserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// hopHeader marks a request that a follower has passed on already.
const hopHeader = "Oomfleet-Forwarded-By"

// maxBody bounds what a writer may send: a matrix file and its overrides.
const maxBody = 4 << 20

// forwardedReadWithin bounds the wait for a leader to begin its answer to a
// read: what it gives itself to find a majority, and the way. A write waits for
// as long as the leader is alive, since giving it up leaves its fate unknown.
const forwardedReadWithin = consistentWithin + time.Second

// reads reports whether a request changes nothing.
func reads(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// maxSize is how much a request may send.
func maxSize(r *http.Request) int64 {
	if r.URL.Path == protocol.RestorePath {
		return maxBackup
	}
	if isReport(r) {
		return jobreport.MaxBytes
	}
	return maxBody
}

// toLeader passes a request on, unless it was passed on already.
func (s *server) toLeader(w http.ResponseWriter, r *http.Request) *api.Problem {
	setForwarded(r.Context(), true)
	leader := s.Registry.LeaderID()
	member, known := s.Registry.View().Members[leader]
	if leader == "" || !known || r.Header.Get(hopHeader) != "" {
		return noLeader()
	}
	base := member.API
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxSize(r)))
	if err != nil {
		return badBody(err, maxSize(r))
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out, err := http.NewRequestWithContext(ctx, r.Method, base, bytes.NewReader(body))
	if err != nil {
		return api.NewProblem(http.StatusServiceUnavailable, api.CodeNoLeader,
			"the leader's address is not usable: "+base)
	}
	out.URL.Path = cmp.Or(out.URL.Path, "/") // else the joined path would be relative
	out.URL = out.URL.JoinPath(r.URL.EscapedPath())
	out.URL.RawQuery = r.URL.RawQuery
	out.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	out.Header.Set(hopHeader, s.ID)
	out.Header.Set(clientHeader, remoteHost(r))
	out.Header["If-None-Match"] = r.Header["If-None-Match"]
	// With a key net/http sends a request once more where a connection that it had
	// kept ends without an answer; an empty list says that and sends no key.
	switch key := r.Header.Get(protocol.HeaderKey); {
	case key != "":
		out.Header.Set(protocol.HeaderKey, key)
	case strings.HasSuffix(r.URL.Path, "/cancel"):
		out.Header[protocol.HeaderKey] = []string{}
	}
	if token, ok := bearer(r.Header); ok {
		if !s.Peers.Insecure && !protocol.IsPrivate(out.URL) {
			s.Log.Error("request was not forwarded, the leader's address is plain http", "leader", base)
			return api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable,
				"the leader does not use TLS, so this coordinator will not forward your token; "+
					"send the request to the leader")
		}
		protocol.SetToken(out, token)
	}
	late := time.AfterFunc(forwardedReadWithin, func() {
		if reads(r) {
			cancel()
		}
	})
	answer, err := protocol.DoUnlessSilent(s.proxy, base, out, cancel)
	late.Stop()
	if err != nil {
		s.Log.Warn("leader could not be reached", "leader", base, "error", err)
		if !reads(r) && !protocol.WasNotSent(err) {
			setForwarded(r.Context(), false) // the leader may have died between the change and its audit line
			return uncertain()
		}
		return api.NewProblem(http.StatusServiceUnavailable, api.CodeNoLeader,
			"the leader does not answer; try again in a second")
	}
	defer answer.Body.Close()
	for name, values := range answer.Header {
		if slices.Contains(passedHeaders(), name) || strings.HasPrefix(name, "Oomfleet-") {
			w.Header()[name] = values
		}
	}
	s.awaitForwardedWrite(r, answer)
	w.WriteHeader(answer.StatusCode)
	if _, err := io.Copy(w, answer.Body); err != nil {
		s.Log.Warn("the leader's response was interrupted", "leader", base, "error", err)
		panic(http.ErrAbortHandler) // or it would end here as if it were whole
	}
	return nil
}

// passedHeaders are those of a leader's answer, beside our own, that belong to what
// it says: HTTP wants the last two of a 405 and a 401.
func passedHeaders() []string { return []string{"Content-Type", "Etag", "Allow", "Www-Authenticate"} }

// badBody is the answer to a request whose body could not be read.
func badBody(err error, most int64) *api.Problem {
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		limit := fmt.Sprintf("%d MiB", most>>20)
		if most < 1<<20 {
			limit = fmt.Sprintf("%d bytes", most)
		}
		return api.NewProblem(http.StatusRequestEntityTooLarge, api.CodeBadRequest, "the request is larger than "+limit)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return api.NewProblem(http.StatusRequestTimeout, api.CodeBadRequest,
			"timed out reading the request; retry on a faster connection, or split it")
	}
	return api.NewProblem(http.StatusBadRequest, api.CodeBadRequest, "the request body is incomplete")
}

func writeProblem(w http.ResponseWriter, p *api.Problem) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(p.GetStatus())
	json.NewEncoder(w).Encode(p)
}

// peerTransport is how a follower reaches its leader. It uses no proxy: the
// coordinators know one another by their own addresses.
func peerTransport(a api.Access) http.RoundTripper {
	return a.Secure(&http.Transport{IdleConnTimeout: time.Minute})
}
