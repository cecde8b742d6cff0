package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/internal/status/healthcheck"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const healthPath = "/v1/health"

// peerHealthTimeout is how long another coordinator has for its checks and its answer.
const peerHealthTimeout = health.CheckTimeout + 2*time.Second

// HealthTimeout is how long to wait for Client.Health when parts of the fleet do not answer.
const HealthTimeout = peerHealthTimeout + 2*time.Second

// Finding is one thing that is wrong with the fleet.
type Finding = health.Finding

// Health is what the coordinators find wrong with the fleet.
type Health struct {
	Findings []Finding `json:"findings" doc:"what is wrong, failures first; empty for a healthy fleet"`
	Notes    []string  `json:"notes,omitempty" doc:"what could not be checked"`
	// The rest is left out of the answer to another coordinator.
	UnderWay   []string  `json:"under_way,omitempty" doc:"the running spot checks, and sweeps of changed jobs"`
	Jobs       []string  `json:"jobs,omitempty" doc:"which hosts run which version of a job, and its last spot check"`
	LastBackup time.Time `json:"last_backup,omitzero" doc:"when the newest backup was taken; absent if none is known"`
	Empty      bool      `json:"empty,omitempty" doc:"the fleet has no sweep and no formula: it is new, or has lost its data"`
}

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
	huma.Register(h, huma.Operation{OperationID: "findings", Method: http.MethodGet, Path: healthPath, Summary: "What is wrong with the fleet"},
		func(ctx context.Context, in *struct {
			Own           bool   `query:"own" doc:"only what this coordinator sees, without asking the others"`
			Authorization string `header:"Authorization" hidden:"true"`
		}) (*body[Health], error) {
			if err := s.refuseIfRemoved(); err != nil {
				return nil, err
			}
			if in.Own {
				return &body[Health]{Health{Findings: monitor.Report(ctx).Findings}}, nil
			}
			found := s.fleetHealth(ctx, monitor, in.Authorization)
			jobs.describe(ctx, &found)
			return &body[Health]{found}, nil
		})
	s.Monitor = monitor // later routes add checks of their own
}

// currentView returns the registry, unless this coordinator is so far behind that it would report old faults.
func (s *server) currentView() (registry.View, bool) {
	view, at := s.look()
	return view, at.Role != roleCatchingUp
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
func (s *server) fleetHealth(ctx context.Context, monitor *health.Monitor, authorization string) Health {
	members, leader := s.Registry.View().Members, s.Registry.LeaderID()
	ids := slices.AppendSeq([]string{s.ID}, maps.Keys(members))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if i := slices.Index(ids, leader); i > 0 {
		ids = slices.Concat(ids[i:], ids[:i])
	}
	lists, errs := make([][]Finding, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			if id == s.ID {
				lists[i] = monitor.Report(ctx).Findings
				return
			}
			ctx, cancel := context.WithTimeout(ctx, peerHealthTimeout)
			defer cancel()
			var theirs Health
			errs[i] = s.askPeer(ctx, members[id].API, healthPath+"?own=true", authorization, &theirs)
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
	out := Health{Findings: health.Combine(views, leader), LastBackup: s.Registry.View().LastBackup}
	for i, id := range ids {
		knownDown := slices.ContainsFunc(out.Findings, func(f Finding) bool { return f.Kind == health.CoordinatorDown && f.Subject == id })
		if errs[i] != nil && !knownDown {
			missing := "the checks of coordinator " + id + " are missing"
			out.Notes = append(out.Notes, statustext.Explain(missing, errs[i].Error(), statustext.NoteLimit))
		}
	}
	return out
}

// Findings returns what is wrong with the coordinators themselves.
func (c ClusterStatus) Findings() (found []Finding) {
	if c.Leader == "" && len(c.Members) == 0 {
		message := "coordinator " + c.Asked + " has not joined a cluster, and knows no leader"
		advice := "start the other coordinators, then run fleetctl cluster join " + c.Asked + " --config FILE"
		return []Finding{health.New(health.NoLeader, "", message, advice)}
	}
	if c.Leader == "" {
		found = append(found, health.New(health.NoLeader, "", "the cluster has no leader, so sweeps are paused", "start the coordinators that are unreachable"))
	}
	if c.Alarm {
		found = append(found, health.New(health.RegistryDiffers, "", "coordinators have different states at the same raft index",
			"stop the one that cluster status marks as differing, move its data_dir away, and restart it"))
	}
	for _, m := range c.Members {
		if m.Role == "" {
			down := health.New(health.CoordinatorDown, m.ID, "coordinator "+m.ID+" is unreachable", "restart it")
			found = append(found, down.Because(cmp.Or(m.Why, "no answer")))
		}
		if c.isCutOff(m) {
			message := "coordinator " + m.ID + " is running, but does not hear from the leader, " + c.Leader
			found = append(found, health.New(health.CoordinatorCutOff, m.ID, message, "check the network between them"))
		}
		if m.Role != "" && !m.Voter {
			message := "coordinator " + m.ID + " does not vote yet, so it cannot make up for one that fails"
			advice := "keep the others running; it gets its vote soon after it has caught up"
			found = append(found, health.New(health.CoordinatorBehind, m.ID, message, advice))
		}
		if m.Trouble != "" {
			troubled := health.New(health.CoordinatorDisk, m.ID, "coordinator "+m.ID+" needs help", "")
			found = append(found, troubled.Quoting(m.Trouble))
		}
	}
	return found
}

// Health asks what is wrong with the fleet.
func (c *Client) Health(ctx context.Context) (Health, error) {
	return ask[Health](ctx, c, http.MethodGet, healthPath, nil)
}
