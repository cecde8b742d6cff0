package apiserver

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/healthcheck"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (s *server) registerHealth(h huma.API) {
	monitor := cmp.Or(s.Monitor, &health.Monitor{})
	jobs := &jobStatuses{server: s}
	monitor.Add(jobs.check)
	jobs.register(h)
	monitor.Add(s.checkCluster, s.checkPins)
	monitor.Add(healthcheck.Coordinator{
		ID:           s.ID,
		Limits:       monitor.Limits,
		Leads:        s.leads,
		View:         s.currentView,
		OnlineAgents: s.recentAgents,
		KnownAgents:  s.knownAgents,
		Work:         s.Sweeps,
		CatchUp:      s.planCatchUp,
	}.Checks()...)
	huma.Register(h,
		huma.Operation{
			OperationID: "findings", Method: http.MethodGet, Path: protocol.HealthPath,
			Summary: "What is wrong with the fleet",
		},
		func(ctx context.Context, in *struct {
			Own           bool   `query:"own" doc:"only what this coordinator sees, without asking the others"`
			Authorization string `header:"Authorization" hidden:"true"`
		}) (*body[api.Health], error) {
			if err := s.refuseIfRemoved(); err != nil {
				return nil, err
			}
			if in.Own {
				return &body[api.Health]{api.Health{Findings: monitor.Report(ctx).Findings}}, nil
			}
			found := s.fleetHealth(ctx, monitor, in.Authorization)
			jobs.describe(ctx, &found)
			return &body[api.Health]{found}, nil
		})
	s.Monitor = monitor // later routes add checks of their own
}

// currentView returns the registry, unless this coordinator is so far behind that it would report old faults.
func (s *server) currentView() (registry.View, bool) {
	view, at := s.look()
	return view, at.Role != protocol.RoleCatchingUp
}

func (s *server) checkCluster(ctx context.Context) health.Report {
	if s.Cluster == nil || s.Cluster.WasRemoved() {
		return health.Report{}
	}
	status := clusterStatus(s.ID, s.Registry.LeaderID(), s.Cluster.ClusterMembers(ctx))
	return health.Report{Findings: status.Findings()}
}

// fleetHealth merges what all coordinators see. The leader's words come first, so the list is
// the same whoever is asked.
func (s *server) fleetHealth(ctx context.Context, monitor *health.Monitor, authorization string) api.Health {
	members, leader := s.Registry.View().Members, s.Registry.LeaderID()
	ids := slices.AppendSeq([]string{s.ID}, maps.Keys(members))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if i := slices.Index(ids, leader); i > 0 {
		ids = slices.Concat(ids[i:], ids[:i])
	}
	lists, errs := make([][]api.Finding, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			if id == s.ID {
				lists[i] = monitor.Report(ctx).Findings
				return
			}
			ctx, cancel := context.WithTimeout(ctx, protocol.PeerHealthTimeout)
			defer cancel()
			var theirs api.Health
			errs[i] = s.askPeer(ctx, members[id].API, protocol.HealthPath+"?own=true", authorization, &theirs)
			lists[i] = theirs.Findings
		})
	}
	asking.Wait()
	var views []health.View
	for i, id := range ids {
		if errs[i] == nil {
			views = append(views, health.View{ID: id, Findings: lists[i]})
		}
	}
	out := api.Health{Findings: health.Combine(views, leader), LastBackup: s.Registry.View().LastBackup}
	for i, id := range ids {
		knownDown := slices.ContainsFunc(out.Findings,
			func(f api.Finding) bool { return f.Kind == health.CoordinatorDown && f.Subject == id })
		if errs[i] != nil && !knownDown {
			missing := "the checks of coordinator " + id + " are missing"
			out.Notes = append(out.Notes, statustext.Explain(missing, errs[i].Error(), statustext.NoteLimit))
		}
	}
	return out
}
