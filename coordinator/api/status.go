package api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Status is one coordinator's answer about itself and the cluster.
type Status struct {
	ID string `json:"id"`
	Position
	Leader      string    `json:"leader"`
	Version     string    `json:"version"`
	AppliedTime time.Time `json:"applied_time"`
	// Hash is of the whole state, Content of what a backup holds; empty where they
	// were not asked for.
	Hash    string            `json:"state_hash"`
	Content string            `json:"content_hash"`
	Members []registry.Member `json:"members"`
	// Troubles are the parts of the fleet that this coordinator cannot use; only a
	// leader has any.
	Troubles []coordinator.Trouble `json:"troubles,omitempty" doc:"unavailable services that are blocking sweeps; reported only by the leader"`
	// Backlogs are only a leader's too.
	Backlogs map[proto.MatrixID]proto.Backlog `json:"backlogs,omitempty" doc:"what each sweep waits for the leader to do"`
	// Panics stay when the coordinator no longer leads.
	Panics []recovery.Panic `json:"panics,omitempty" doc:"the background tasks that have panicked since it started"`
	// QueueWarnings are those of `fleetctl config check`; empty where they were not asked for.
	QueueWarnings []string `json:"queue_warnings,omitempty" doc:"with queue=true: the NATS servers that are down or too old, and what makes the queue depend on one server"`
}

func (s *server) registerStatus(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "status", Method: http.MethodGet, Path: "/v1/status", Summary: "Status of this coordinator and its cluster"},
		func(ctx context.Context, in *struct {
			Hashes bool `query:"hashes" default:"true" doc:"include the state hashes, which are slow to compute for a large database"`
			Queue  bool `query:"queue" doc:"include queue_warnings, for which this coordinator connects to each NATS server"`
		}) (*body[Status], error) {
			view, at := s.look()
			out := Status{ID: s.ID, Position: at, Leader: s.Registry.LeaderID(), Version: s.Version,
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
			return &body[Status]{out}, nil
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

// QueueWarnings asks the answering coordinator which NATS servers are down or too old.
func (c *Client) QueueWarnings(ctx context.Context) ([]string, error) {
	status, err := ask[Status](ctx, c, http.MethodGet, "/v1/status?queue=true&hashes=false", nil)
	return status.QueueWarnings, err
}
