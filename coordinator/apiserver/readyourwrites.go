package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
)

// knownWithin is how long a read waits for this node to apply what the reader
// knows of: a follower hears of an entry within a heartbeat, and one that does
// not is better passed over.
const knownWithin = 2 * time.Second

// awaitWrite waits until this node may answer a reader who has seen a write, or says
// that it is too far behind.
func (s *server) awaitWrite(r *http.Request) *api.Problem {
	text := r.Header.Get(protocol.HeaderAtLeast)
	index, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 64)
	if err != nil {
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
			fmt.Sprintf("%s must be a raft index, not %q", protocol.HeaderAtLeast, text))
	}
	if at := s.reach(r.Context(), index); at < index {
		return api.NewProblem(http.StatusServiceUnavailable, api.CodeTooOld, fmt.Sprintf(
			"this replica is at raft index %d, behind the requested %d; ask another coordinator", at, index))
	}
	return nil
}

// awaitForwardedWrite waits, for a while, until this node has applied a write that it passed on to the leader. The
// writer may be a process that ends now, and the next one has no position to ask from. A job's report is not worth
// keeping the job waiting.
func (s *server) awaitForwardedWrite(r *http.Request, answer *http.Response) {
	if reads(r) || isReport(r) || answer.StatusCode >= http.StatusMultipleChoices {
		return
	}
	if index, err := strconv.ParseUint(answer.Header.Get(protocol.HeaderIndex), 10, 64); err == nil {
		s.reach(r.Context(), index)
	}
}

// lacksSweep reports whether a request is about a sweep that only the leader may know yet. Whoever was
// told of a sweep by somebody else, a shell script's next line for one, has no position to ask from.
func (s *server) lacksSweep(r *http.Request, pattern string) bool {
	if pattern != "GET "+sweepPath && pattern != "GET "+progressPath || s.leads() || r.Header.Get(hopHeader) != "" || s.Registry.LeaderID() == "" {
		return false
	}
	id := proto.MatrixID(strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, strings.TrimSuffix(sweepPath, "{id}")), "/progress"))
	return s.Registry.View().Sweeps[id] == nil
}

// reach waits until this node has applied index, for a while, and returns what
// it has applied.
func (s *server) reach(ctx context.Context, index uint64) uint64 {
	ctx, cancel := context.WithTimeout(ctx, knownWithin)
	defer cancel()
	for {
		at := s.Registry.View().AppliedIndex
		if at >= index || ctx.Err() != nil {
			return at
		}
		select {
		case <-s.Registry.Changed(at):
		case <-ctx.Done():
		}
	}
}

// documentHeaders names an operation's answer headers in the OpenAPI document.
func documentHeaders(op *huma.Operation, names ...string) {
	about := map[string]*huma.Param{
		protocol.HeaderIndex: {Description: "raft index of the data in this response",
			Schema: &huma.Schema{Type: huma.TypeInteger}},
		protocol.HeaderAge: {Description: "maximum age of the data, in seconds; 0 on the leader",
			Schema: &huma.Schema{Type: huma.TypeNumber}},
		protocol.HeaderRole: {Description: "raft role of the coordinator that answered",
			Schema: &huma.Schema{Type: huma.TypeString,
				Enum: []any{protocol.RoleLeader, protocol.RoleFollower, protocol.RoleCatchingUp}}},
	}
	answer := op.Responses["200"]
	if answer == nil {
		return
	}
	if answer.Headers == nil {
		answer.Headers = map[string]*huma.Param{}
	}
	for _, name := range names {
		answer.Headers[name] = about[name]
	}
}
