package apiserver

import (
	"fmt"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
)

// How long a client may take to send a request's body: little until it is known
// who asks, since a slow connection costs memory and a file descriptor; then as
// long as a slow line needs for the most that may be sent.
const (
	anonymousBodyTimeout = 10 * time.Second
	bodyTimeout          = time.Minute
	backupBodyTimeout    = 15 * time.Minute
)

// handler takes each request the way to its operation: time limits, the token, the audit line,
// and the leader for what only the leader can do. next answers the rest.
func (s *server) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		w := newResponse(s, to)
		finishAudit := func() {}
		defer func() { finishAudit() }() // after the answer to a panic
		defer s.recoverPanic(w, r)
		body := limitBody(w, r)
		body.timeout(anonymousBodyTimeout)
		holder, refusal := s.authenticate(r)
		if refusal == nil {
			refusal = s.limitReports(r, holder)
		}
		r = r.WithContext(s.withHolder(r, holder))
		// Strangers are audited only as often as their refusals are logged, so that they cannot fill the disk.
		mayLog := refusal == nil || s.denialsOf(r).note(r, refusal, holder) || refusal.Code == api.CodeForbidden
		if needsAudit(r) && mayLog {
			r, finishAudit = s.startAudit(w, r)
		}
		if refusal != nil {
			if refusal.GetStatus() == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", `Bearer realm="oomfleet"`)
			}
			writeProblem(w, refusal)
			return
		}
		if r.URL.Path == protocol.RestorePath {
			body.timeout(backupBodyTimeout)
		} else {
			body.timeout(bodyTimeout)
		}
		if !reads(r) {
			if !s.leads() {
				refusing(s.toLeader)(w, r)
				return
			}
			w.written = true
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxSize(r))
		s.ifOwn(next)(w, s.revealSecrets(r))
	})
}

// recoverPanic answers for a handler that panics: one question that breaks an
// invariant of ours gets a document as every refusal, and the log the stack. An
// answer that has begun is cut off, which its reader notices.
func (s *server) recoverPanic(w *response, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler || w.broken { // huma panics where it cannot write an answer
		panic(http.ErrAbortHandler)
	}
	s.Log.Error("request panicked", "method", r.Method, "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	if w.begun {
		panic(http.ErrAbortHandler)
	}
	writeProblem(w,
		api.NewProblem(http.StatusInternalServerError, api.CodeInternal,
			"internal error; please report it with the coordinator's log"))
}

// refusing returns the handler of a function that either answers, or returns why it cannot.
func refusing(serve func(http.ResponseWriter, *http.Request) *api.Problem) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := serve(w, r); p != nil {
			writeProblem(w, p)
		}
	}
}
