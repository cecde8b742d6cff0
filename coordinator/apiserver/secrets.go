package apiserver

import (
	"context"
	"net/http"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/proto"
)

// hideSecrets takes the stored credentials out of a piece of an answer. A document or an event is written in one
// piece, except that of the leader, which has hidden them itself. A backup keeps them.
func (s *server) hideSecrets(header http.Header, text []byte) []byte {
	kind := header.Get("Content-Type")
	if !strings.Contains(kind, "json") && kind != "text/event-stream" {
		return text
	}
	return s.secrets.Follow(s.Registry.View()).Hide(text)
}

// revealSecrets returns a request that asks for what its hidden values stand for.
func (s *server) revealSecrets(r *http.Request) *http.Request {
	// This spares /healthz the wait for the tracker, which reads every cell of a new sweep.
	if r.URL.RawQuery == "" || !reads(r) {
		return r
	}

	secrets := s.secrets.Follow(s.Registry.View())
	if secrets == nil {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = secrets.Reveal(r.URL.RawQuery)
	return r
}

// refuseSecretTrace keeps a trace whose cell has a credential for admins. Its digest rules out hiding that in the file.
func (s *server) refuseSecretTrace(ctx context.Context, digest proto.Digest) *api.Problem {
	if ownership.CallerOf(ctx).MayChangeAll() || s.secrets.Follow(s.Registry.View()) == nil {
		return nil
	}
	_, meta, err := s.Traces.Describe(ctx, digest)
	if err != nil {
		return s.problemAt(partTraces, err)
	}
	if name := credential.Find(meta.Cell.Env, meta.Cell.Workload.Params); name != "" {
		return forbidden("this trace holds the value of " + name + ", so it needs a token with the role admin")
	}
	return nil
}
