package apiserver

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/security/secret"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Linker gives out addresses of the trace store. Traces that have this method too
// can be asked for it; others refuse. See trace.Store for how it fails.
type Linker interface {
	Link(ctx context.Context, digest proto.Digest, within time.Duration) (secret.Text, proto.Bytes, error)
}

// linkFor is how long an address of a trace can be used.
const linkFor = 15 * time.Minute

// linkAnswer is a TraceURL that nothing on the way keeps.
type linkAnswer struct {
	Cache string `header:"Cache-Control"`
	Body  api.TraceURL
}

func (s *server) registerTraces(h huma.API, mux *http.ServeMux) {
	huma.Register(h, huma.Operation{OperationID: "traces", Method: http.MethodGet, Path: "/v1/traces", Summary: "Recorded traces"},
		func(_ context.Context, in *struct {
			Sweep string `query:"sweep" doc:"only traces of this sweep's cells"`
		}) (*body[api.TraceList], error) {
			view, at := s.look()
			if in.Sweep != "" && view.Sweeps[proto.MatrixID(in.Sweep)] == nil {
				return nil, s.problemOf(coordinator.ErrUnknownSweep)
			}
			return &body[api.TraceList]{api.TraceList{Traces: tracesOf(view, proto.MatrixID(in.Sweep)),
				Position: at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "trace-url", Method: http.MethodGet, Path: "/v1/traces/{digest}/url",
		Summary: "Get a temporary S3 download link for a trace file"},
		func(ctx context.Context, in *struct {
			Digest string `path:"digest" pattern:"^[0-9a-f]{64}$" doc:"SHA-256 of the trace file"`
		}) (*linkAnswer, error) {
			linker, ok := s.Traces.(Linker)
			if !ok {
				return nil, s.problemOf(trace.ErrNoLink)
			}
			digest, expires := proto.Digest(in.Digest), time.Now().Add(linkFor).UTC().Truncate(time.Second)
			if p := s.refuseSecretTrace(ctx, digest); p != nil {
				return nil, p
			}
			link, size, err := linker.Link(ctx, digest, linkFor)
			if err != nil {
				return nil, s.problemAt(partTraces, err)
			}
			return &linkAnswer{Cache: "no-store",
				Body: api.TraceURL{Digest: digest, URL: link.Reveal(), Expires: expires, Size: size}}, nil
		})
	mux.HandleFunc("GET /v1/traces/{digest}", refusing(s.download))
	document(h,
		plain{"trace", "/v1/traces/{digest}", "Download a trace file", protocol.ParquetType, []string{"digest"}})
}

// tracesOf lists the traces that the registry's runs name, by cell, origin and
// quota.
func tracesOf(view registry.View, sweep proto.MatrixID) []api.TraceEntry {
	out := []api.TraceEntry{}
	for _, rec := range view.Records.All() {
		if sweep != "" {
			if !slices.Contains(rec.Sweeps, sweep) {
				continue
			}
			rec = view.WithoutAnchorRuns(rec)
		}
		for _, run := range rec.Runs {
			if run.Trace != nil {
				out = append(out,
					api.TraceEntry{Ref: *run.Trace, Cell: rec.Cell, CellID: rec.Key.Cell, Origin: rec.Key.Origin,
						Agent: run.Agent,
						Task:  run.Task, Kind: run.Kind, Quota: run.Quota, QuotaKind: rec.Cell.QuotaKind,
						Outcome: run.Outcome})
			}
		}
	}
	slices.SortFunc(out, func(a, b api.TraceEntry) int {
		return cmp.Or(a.Cell.Compare(b.Cell), cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Quota, b.Quota), cmp.Compare(a.Ref.Digest, b.Ref.Digest), cmp.Compare(a.Task, b.Task))
	})
	return out
}

// download streams a trace file as it is stored; whoever reads it checks it
// against the digest.
func (s *server) download(w http.ResponseWriter, r *http.Request) *api.Problem {
	digest := proto.Digest(r.PathValue("digest"))
	if !trace.ValidDigest(digest) {
		return api.NewProblem(http.StatusBadRequest, api.CodeBadRequest,
			"a trace digest must be 64 lower-case hexadecimal digits")
	}
	if p := s.refuseSecretTrace(r.Context(), digest); p != nil {
		return p
	}
	content, size, err := s.Traces.Open(r.Context(), digest)
	if err != nil {
		return s.problemAt(partTraces, err)
	}
	defer content.Close()
	w.Header().Set("Content-Type", protocol.ParquetType)
	w.Header().Set("Content-Length", strconv.FormatInt(int64(size), 10))
	if _, err := io.Copy(w, content); err != nil {
		s.Log.Warn("trace download was interrupted", "trace", digest, "error", err)
	}
	return nil
}
