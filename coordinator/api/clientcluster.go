package api

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
)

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

// IsCutOff reports whether a member asks for votes although another one answers as the leader.
func (c ClusterStatus) IsCutOff(m ClusterMember) bool {
	leads := func(other ClusterMember) bool { return other.Role == protocol.RoleLeader }
	return m.Role == "candidate" && slices.ContainsFunc(c.Members, leads)
}

// Cluster asks a coordinator how all of them stand. One that finds no leader may only be cut off, so the others
// are asked then. The next request goes to the one whose answer is returned.
func (c *Client) Cluster(ctx context.Context) (ClusterStatus, error) {
	status, err := ask[ClusterStatus](ctx, c, http.MethodGet, protocol.ClusterPath, nil)
	if err != nil || status.Leader != "" {
		return status, err
	}
	answered := int(c.first.Load())
	for base := range c.bases {
		if base == answered {
			continue
		}
		question := request{method: http.MethodGet, path: protocol.ClusterPath, accept: documentType}
		other := c.askAnother(ctx, question, base)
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
	return ask[NewMember](ctx, c, http.MethodPost, protocol.ClusterPath+"/join", m)
}

// Remove takes a coordinator out of the cluster.
func (c *Client) Remove(ctx context.Context, id string) (NewMember, error) {
	return ask[NewMember](ctx, c, http.MethodPost, protocol.ClusterPath+"/remove", protocol.MemberName{ID: id})
}
