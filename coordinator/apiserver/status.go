package apiserver

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (s *server) registerStatus(h huma.API) {
	huma.Register(h,
		huma.Operation{
			OperationID: "status", Method: http.MethodGet, Path: "/v1/status",
			Summary: "Status of this coordinator and its cluster",
		},
		func(ctx context.Context, in *struct {
			Hashes bool `query:"hashes" default:"true" doc:"include the state hashes, which are slow to compute for a large database"`
			Queue  bool `query:"queue" doc:"include queue_warnings, for which this coordinator connects to each NATS server"`
		}) (*body[api.Status], error) {
			view, at := s.look()
			out := api.Status{ID: s.ID, Position: at, Leader: s.Registry.LeaderID(), Version: s.Version,
				AppliedTime: view.AppliedTime, Members: []registry.Member{}}
			if in.Hashes {
				out.Hash, out.Content = s.Registry.Hashes(ctx, view)
			}
			work := s.describeWork()
			out.Troubles = work.Troubles
			out.Backlogs = work.Backlogs
			out.Panics = work.Panics
			if in.Queue {
				out.QueueWarnings = s.queueWarnings(ctx)
			}
			out.Members = slices.AppendSeq(out.Members, maps.Values(view.Members))
			slices.SortFunc(out.Members, func(a, b registry.Member) int { return strings.Compare(a.ID, b.ID) })
			return &body[api.Status]{out}, nil
		})
}

// queueCheckWithin allows for two NATS servers that do not answer at all.
const queueCheckWithin = 10 * time.Second

// queueWarnings has the queue check its servers.
func (s *server) queueWarnings(ctx context.Context) []string {
	warnings, _ := s.warnings.get(func() ([]string, error) {
		// Other requests share the answer, so it does not end with this one.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queueCheckWithin)
		defer cancel()
		return s.Agents.Warnings(ctx), nil
	})
	return warnings
}
