package api

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/proto"
)

// The headers of an answer that say where it stands, and the one by which a
// client that has written something asks for answers that know of it.
const (
	headerIndex   = "Oomfleet-Applied-Index"
	headerAge     = "Oomfleet-Age-Seconds"
	headerRole    = "Oomfleet-Role"
	headerAtLeast = "Oomfleet-Min-Index"
)

// knownWithin is how long a read waits for this node to apply what the reader
// knows of: a follower hears of an entry within a heartbeat, and one that does
// not is better passed over.
const knownWithin = 2 * time.Second

// knows reports whether this node may answer a reader who has seen a write. If
// not, it has answered: that it is too far behind, or with the leader's word on
// a sweep that it has not heard of. Whoever was told of a sweep by somebody else,
// a shell script's next line for one, has no position to ask from.
func (s *server) knows(w http.ResponseWriter, r *http.Request, pattern string) bool {
	if text := r.Header.Get(headerAtLeast); text != "" {
		index, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			writeProblem(w, problem(http.StatusUnprocessableEntity, CodeBadRequest, fmt.Sprintf("%s must be a raft index, not %q", headerAtLeast, text)))
			return false
		}
		if at := s.reach(r.Context(), index); at < index {
			writeProblem(w, problem(http.StatusServiceUnavailable, CodeTooOld, fmt.Sprintf(
				"this replica is at raft index %d, behind the requested %d; ask another coordinator", at, index)))
			return false
		}
	}
	if pattern != "GET "+sweepPath && pattern != "GET "+progressPath || s.leads() || r.Header.Get(hopHeader) != "" || s.Registry.LeaderID() == "" {
		return true
	}
	id := proto.MatrixID(strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, strings.TrimSuffix(sweepPath, "{id}")), "/progress"))
	if s.Registry.View().Sweeps[id] != nil {
		return true
	}
	s.toLeader(w, r)
	return false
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
		headerIndex: {Description: "raft index of the data in this response", Schema: &huma.Schema{Type: huma.TypeInteger}},
		headerAge:   {Description: "maximum age of the data, in seconds; 0 on the leader", Schema: &huma.Schema{Type: huma.TypeNumber}},
		headerRole: {Description: "raft role of the coordinator that answered", Schema: &huma.Schema{Type: huma.TypeString,
			Enum: []any{roleLeader, roleFollower, roleCatchingUp}}},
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
