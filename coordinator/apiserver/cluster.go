package apiserver

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// changeWithin bounds a change of the cluster's members.
const changeWithin = 30 * time.Second

// Cluster is the coordinators' own list of themselves.
type Cluster interface {
	// ClusterMembers asks all members how they stand, this one included.
	ClusterMembers(ctx context.Context) []api.ClusterMember
	// AddMember and RemoveMember change the list, on the leader only, which
	// they may name as registry.ErrNotLeader does. What cannot be done as it is
	// asked for is a *ClusterRefusal.
	AddMember(ctx context.Context, m api.NewMember) error
	RemoveMember(ctx context.Context, id string) error
	// WasRemoved reports whether this coordinator is no member any more.
	WasRemoved() bool
}

// ClusterRefusal is returned for a change that the cluster cannot take.
type ClusterRefusal struct {
	// Unknown is whether there is no such member.
	Unknown bool
	// Why says what to do instead.
	Why string
}

// Error is why.
func (e *ClusterRefusal) Error() string { return e.Why }

// clusterStatus adds up what members say.
func clusterStatus(asked, leader string, members []api.ClusterMember) api.ClusterStatus {
	out := api.ClusterStatus{Asked: asked, Leader: leader, Members: members}
	leading := lists.Keep(members, func(m api.ClusterMember) bool { return m.Role == protocol.RoleLeader })
	if len(leading) == 1 {
		out.Leader = leading[0].ID
	}
	furthest := uint64(0)
	cutOff := 0
	for _, m := range members {
		if m.Voter && out.IsCutOff(m) {
			cutOff++
		}
		furthest = max(furthest, m.AppliedIndex)
		out.Alarm = out.Alarm || m.State == "differs"
		if m.Voter {
			out.Voters++
			if m.Role != "" {
				out.Answering++
			}
		}
	}
	for i := range members {
		if members[i].Role != "" {
			members[i].Lag = furthest - members[i].AppliedIndex
		}
	}
	out.MayLose = max(0, out.Answering-cutOff-(out.Voters/2+1))
	return out
}

func (s *server) registerCluster(h huma.API) {
	huma.Register(h,
		huma.Operation{
			OperationID: "cluster", Method: http.MethodGet, Path: protocol.ClusterPath,
			Summary: "Status of every coordinator",
		},
		func(ctx context.Context, in *struct {
			Authorization string `header:"Authorization" hidden:"true"`
			AskedByPeer   string `header:"Oomfleet-Forwarded-By" hidden:"true"`
		}) (*body[api.ClusterStatus], error) {
			cluster, err := s.cluster()
			if err != nil {
				return nil, err
			}
			if err := s.refuseIfRemoved(); err != nil {
				return nil, err
			}
			members := cluster.ClusterMembers(ctx)
			for i := range members {
				if members[i].ID == s.ID {
					members[i].Version = s.Version
				}
			}
			if in.AskedByPeer == "" {
				s.addVersions(ctx, members, in.Authorization)
				s.addMembersThatOthersReach(ctx, members, in.Authorization)
			}
			return &body[api.ClusterStatus]{clusterStatus(s.ID, s.Registry.LeaderID(), members)}, nil
		})
	huma.Register(h,
		huma.Operation{
			OperationID: "join", Method: http.MethodPost, Path: protocol.ClusterPath + "/join",
			Summary: "Add a coordinator, or change its address",
		},
		func(ctx context.Context, in *struct{ Body api.NewMember }) (*body[api.NewMember], error) {
			return s.changeCluster(ctx, in.Body,
				func(ctx context.Context, c Cluster) error { return c.AddMember(ctx, in.Body) })
		})
	huma.Register(h,
		huma.Operation{
			OperationID: "remove", Method: http.MethodPost, Path: protocol.ClusterPath + "/remove",
			Summary: "Remove a coordinator from the cluster",
		},
		func(ctx context.Context, in *struct{ Body protocol.MemberName }) (*body[api.NewMember], error) {
			return s.changeCluster(ctx, api.NewMember{ID: in.Body.ID},
				func(ctx context.Context, c Cluster) error { return c.RemoveMember(ctx, in.Body.ID) })
		})
}

func (s *server) cluster() (Cluster, error) {
	if s.Cluster != nil {
		return s.Cluster, nil
	}
	return nil, api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable, "this coordinator has no cluster")
}

// refuseIfRemoved keeps a coordinator that is no member any more from describing the cluster as it once was.
// Clients then ask the next one.
func (s *server) refuseIfRemoved() error {
	if s.Cluster == nil || !s.Cluster.WasRemoved() {
		return nil
	}
	message := "coordinator " + s.ID + " was removed from the cluster; stop it, and ask one of the others"
	return api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable, message)
}

func (s *server) changeCluster(
	ctx context.Context, m api.NewMember, change func(context.Context, Cluster) error,
) (*body[api.NewMember], error) {
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	// Whoever asked may go; half a change is none that anybody wants.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeWithin)
	defer cancel()
	err = change(ctx, cluster)
	switch refusal, refused := errors.AsType[*ClusterRefusal](err); {
	case refused && refusal.Unknown:
		return nil, api.NewProblem(http.StatusNotFound, api.CodeNotFound, refusal.Why)
	case refused:
		return nil, api.NewProblem(http.StatusConflict, api.CodeRefused, refusal.Why)
	}
	return respond(s, m, err)
}
