package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

const clusterPath = "/v1/cluster"

// changeWithin bounds a change of the cluster's members.
const changeWithin = 30 * time.Second

// Cluster is the coordinators' own list of themselves.
type Cluster interface {
	// ClusterMembers asks all members how they stand, this one included.
	ClusterMembers(ctx context.Context) []ClusterMember
	// AddMember and RemoveMember change the list, on the leader only, which
	// they may name as registry.ErrNotLeader does. What cannot be done as it is
	// asked for is a *ClusterRefusal.
	AddMember(ctx context.Context, m NewMember) error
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

// NewMember is a coordinator to add, or one that has moved.
type NewMember struct {
	ID string `json:"id" doc:"the coordinator's id, as in its configuration"`
	// RaftAddr is host:port for the other coordinators, API the base URL for
	// everybody else.
	RaftAddr string `json:"raft_addr" doc:"raft address, as host:port"`
	API      string `json:"api" doc:"base URL of the coordinator's API"`
}

// ClusterMember is one coordinator as it says itself.
type ClusterMember struct {
	NewMember
	// Role is leader, follower or candidate; empty when it does not answer,
	// and Why says why. Voter is whether it counts for a majority.
	Role  string `json:"role"`
	Why   string `json:"why,omitempty"`
	Voter bool   `json:"voter"`
	// Lag is how many entries it is behind the furthest member, Age how old its
	// state may be.
	AppliedIndex uint64  `json:"applied_index"`
	Lag          uint64  `json:"lag"`
	Age          float64 `json:"age_seconds"`
	Hash         string  `json:"state_hash"`
	// State compares it with the state of the coordinator that answers: same,
	// differs (at the same entry: an alarm), or unknown.
	State string `json:"state"`
	// Trouble is what a person has to do for it to go on, by its own word.
	Trouble string `json:"trouble,omitempty"`
	// Version is the build that it runs; empty where its API does not say.
	Version string `json:"version,omitempty"`
}

// ClusterStatus is one coordinator's look at its cluster.
type ClusterStatus struct {
	// Asked is who answers, Leader who leads by its knowledge or by that member's own word.
	Asked  string `json:"asked"`
	Leader string `json:"leader"`
	// Voters may vote, Answering do; MayLose is how many more may be lost.
	Voters    int             `json:"voters"`
	Answering int             `json:"answering"`
	MayLose   int             `json:"may_lose"`
	Alarm     bool            `json:"alarm"` // states differ at the same entry
	Members   []ClusterMember `json:"members"`
}

// clusterStatus adds up what members say.
func clusterStatus(asked, leader string, members []ClusterMember) ClusterStatus {
	out := ClusterStatus{Asked: asked, Leader: leader, Members: members}
	if leading := lists.Keep(members, func(m ClusterMember) bool { return m.Role == roleLeader }); len(leading) == 1 {
		out.Leader = leading[0].ID
	}
	furthest := uint64(0)
	cutOff := 0
	for _, m := range members {
		if m.Voter && out.isCutOff(m) {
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

// isCutOff reports whether a member asks for votes although another one answers as the leader.
func (c ClusterStatus) isCutOff(m ClusterMember) bool {
	leads := func(other ClusterMember) bool { return other.Role == roleLeader }
	return m.Role == "candidate" && slices.ContainsFunc(c.Members, leads)
}

// memberName names a member.
type memberName struct {
	ID string `json:"id" doc:"the coordinator's id"`
}

func (s *server) registerCluster(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "cluster", Method: http.MethodGet, Path: clusterPath, Summary: "Status of every coordinator"},
		func(ctx context.Context, in *struct {
			Authorization string `header:"Authorization" hidden:"true"`
			AskedByPeer   string `header:"Oomfleet-Forwarded-By" hidden:"true"`
		}) (*body[ClusterStatus], error) {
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
			return &body[ClusterStatus]{clusterStatus(s.ID, s.Registry.LeaderID(), members)}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "join", Method: http.MethodPost, Path: clusterPath + "/join", Summary: "Add a coordinator, or change its address"},
		func(ctx context.Context, in *struct{ Body NewMember }) (*body[NewMember], error) {
			return s.changeCluster(ctx, in.Body, func(ctx context.Context, c Cluster) error { return c.AddMember(ctx, in.Body) })
		})
	huma.Register(h, huma.Operation{OperationID: "remove", Method: http.MethodPost, Path: clusterPath + "/remove", Summary: "Remove a coordinator from the cluster"},
		func(ctx context.Context, in *struct{ Body memberName }) (*body[NewMember], error) {
			return s.changeCluster(ctx, NewMember{ID: in.Body.ID}, func(ctx context.Context, c Cluster) error { return c.RemoveMember(ctx, in.Body.ID) })
		})
}

func (s *server) cluster() (Cluster, error) {
	if s.Cluster != nil {
		return s.Cluster, nil
	}
	return nil, problem(http.StatusServiceUnavailable, CodeUnavailable, "this coordinator has no cluster")
}

// refuseIfRemoved keeps a coordinator that is no member any more from describing the cluster as it once was.
// Clients then ask the next one.
func (s *server) refuseIfRemoved() error {
	if s.Cluster == nil || !s.Cluster.WasRemoved() {
		return nil
	}
	message := "coordinator " + s.ID + " was removed from the cluster; stop it, and ask one of the others"
	return problem(http.StatusServiceUnavailable, CodeUnavailable, message)
}

func (s *server) changeCluster(ctx context.Context, m NewMember, change func(context.Context, Cluster) error) (*body[NewMember], error) {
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
		return nil, problem(http.StatusNotFound, CodeNotFound, refusal.Why)
	case refused:
		return nil, problem(http.StatusConflict, CodeRefused, refusal.Why)
	}
	return respond(s, m, err)
}

// Cluster asks a coordinator how all of them stand. One that finds no leader may only be cut off, so the others
// are asked then. The next request goes to the one whose answer is returned.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	status, err := ask[ClusterStatus](ctx, c, http.MethodGet, clusterPath, nil)
	if err != nil || status.Leader != "" {
		return status, err
	}
	answered := int(c.first.Load())
	for base := range c.bases {
		if base == answered {
			continue
		}
		other := c.askAnother(ctx, request{method: http.MethodGet, path: clusterPath, accept: documentType}, base)
		var theirs ClusterStatus
		isRead := other.response != nil && json.NewDecoder(other.response.Body).Decode(&theirs) == nil
		if isRead && theirs.Leader != "" {
			c.first.Store(int32(base))
			return theirs, nil
		}
	}
	return status, nil
}

// Join adds a coordinator to the cluster, or says where a member is now.
func (c *Client) Join(ctx context.Context, m NewMember) (NewMember, error) {
	return ask[NewMember](ctx, c, http.MethodPost, clusterPath+"/join", m)
}

// Remove takes a coordinator out of the cluster.
func (c *Client) Remove(ctx context.Context, id string) (NewMember, error) {
	return ask[NewMember](ctx, c, http.MethodPost, clusterPath+"/remove", memberName{id})
}
