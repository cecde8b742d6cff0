package apiserver

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
)

// writeTimeout is how long a client may take to read writePiece of an answer: a
// fraction of what the slowest line carries. One that has stopped reading would
// keep its connection, and what the answer is made from, for ever.
const (
	writeTimeout = 2 * time.Minute
	writePiece   = 64 << 10
)

// response is the ResponseWriter of every answer. Each piece of an answer has a
// deadline of its own: the server's limit is for whole answers, and would end
// large ones that are well on their way. A handler that sets deadlines itself, as
// a watch does, keeps them.
type response struct {
	http.ResponseWriter
	server       *server
	control      *http.ResponseController
	timeout      time.Duration // for each piece
	ownDeadlines bool          // the handler sets them
	// written is whether this node makes a change: the answer then says which log
	// position holds it, since a write is applied here before it is answered.
	written  bool
	begun    bool
	replaced bool // by a Problem; what the handler writes is dropped
	broken   bool // a write has failed, as when the client has left
	status   int
	copyTo   io.Writer // gets the body too, unless it is nil
}

func newResponse(s *server, w http.ResponseWriter) *response {
	return &response{ResponseWriter: w, server: s, control: http.NewResponseController(w), timeout: writeTimeout}
}

// Unwrap is for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// SetWriteDeadline is for http.ResponseController.
func (w *response) SetWriteDeadline(at time.Time) error {
	w.ownDeadlines = true
	return w.control.SetWriteDeadline(at)
}

// WriteHeader implements http.ResponseWriter. While this node catches up with its
// log, that it knows nothing of something does not mean that there is no such
// thing, so a 404 becomes "not yet".
func (w *response) WriteHeader(status int) {
	if status == http.StatusNotFound && !w.begun && w.Header().Get(protocol.HeaderRole) == protocol.RoleCatchingUp {
		w.Header().Del("Content-Length")
		writeProblem(w, w.server.notYet())
		w.replaced = true
		return
	}
	if w.written && !w.begun {
		w.Header().Set(protocol.HeaderIndex, strconv.FormatUint(w.server.Registry.View().AppliedIndex, 10))
	}
	if status == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "" {
		w.Header().Set("Retry-After", "5")
	}
	w.begun, w.status = true, status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *response) Write(text []byte) (int, error) {
	if w.replaced {
		return len(text), nil
	}
	if written, err := w.write(w.server.hideSecrets(w.Header(), text)); err != nil {
		return min(written, len(text)), err
	}
	return len(text), nil
}

func (w *response) write(text []byte) (written int, err error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	if w.copyTo != nil {
		w.copyTo.Write(text)
	}
	for first := true; first || len(text) > 0; first = false {
		if !w.ownDeadlines {
			_ = w.control.SetWriteDeadline(time.Now().Add(w.timeout)) // only a test's recorder has none
		}
		piece := text[:min(len(text), writePiece)]
		n, err := w.ResponseWriter.Write(piece)
		if written += n; err != nil {
			w.broken = true
			return written, err
		}
		text = text[len(piece):]
	}
	return written, nil
}

// notYet is the answer of a node that has not applied its log. Without a leader
// nobody tells it what it lacks, and to wait is no advice.
func (s *server) notYet() *api.Problem {
	why := "not found yet: this coordinator is catching up with the raft log; try again in a second, or ask another one"
	if s.Registry.LeaderID() == "" {
		why = "the cluster has no leader, so this coordinator may be out of date and cannot answer; " +
			"fleetctl cluster status shows which coordinators are unreachable"
	}
	return api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable, why)
}
