package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/storage/raftnode"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ClusterMembers implements apiserver.Cluster: what the node's members say of
// themselves, and the API addresses that the registry has.
func (r *replica) ClusterMembers(ctx context.Context) []api.ClusterMember {
	known := r.View().Members
	roles := map[string]string{"Leader": "leader", "Follower": "follower", "Candidate": "candidate"} // raft's words, and the API's
	out := []api.ClusterMember{}
	for _, m := range r.Members(ctx) {
		out = append(out, api.ClusterMember{NewMember: api.NewMember{ID: m.ID, RaftAddr: m.RaftAddr, API: known[m.ID].API}, Role: roles[m.Role], Why: m.Why,
			Voter: m.Voter, AppliedIndex: m.AppliedIndex, Age: m.Age.Seconds(), Hash: m.Hash, State: string(m.State), Trouble: m.Trouble})
	}
	return out
}

// AddMember implements apiserver.Cluster. The member's API address goes to the
// registry, for it to be found once it leads.
func (r *replica) AddMember(ctx context.Context, m api.NewMember) error {
	if m.API == "" {
		return &apiserver.ClusterRefusal{Why: "the coordinator's API URL is required, " +
			"so that the others can forward requests to it"}
	}
	if err := r.Add(ctx, raftnode.Server{ID: m.ID, RaftAddr: m.RaftAddr}); err != nil {
		return clusterError(err)
	}
	return r.announce(ctx, registry.Member{ID: m.ID, API: m.API, CommandVersion: r.View().Members[m.ID].CommandVersion})
}

// RemoveMember implements apiserver.Cluster. Its address is forgotten with it.
func (r *replica) RemoveMember(ctx context.Context, id string) error {
	if err := r.Remove(ctx, id); err != nil {
		return clusterError(err)
	}
	return r.announce(ctx, registry.Member{ID: id})
}

func (r *replica) announce(ctx context.Context, member registry.Member) error {
	if r.View().Members[member.ID] == member {
		return nil
	}
	if _, err := r.Propose(ctx, registry.Command{SetMember: &registry.SetMember{Member: member}}); err != nil {
		return fmt.Errorf("announce member %s: %w", member.ID, err)
	}
	return nil
}

// attendEvery is how often the leader holds the registry's members against the
// cluster's.
const attendEvery = time.Second

// syncMembers keeps the registry's members true while this node leads, until ctx ends:
// a member that was upgraded applies more, and one that the leader removed because
// it was dead must hold nothing up any more.
func (r *replica) syncMembers(ctx context.Context) error {
	for tick := time.Tick(attendEvery); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		r.noteFleetID() //nolint:errcheck // the next look tries again, and a disk that fails has its own finding
		if leading, _ := r.Leadership(); !leading {
			continue
		}
		_ = r.announceChanges(ctx) // it leads no more, or the next look does it
	}
}

// announceChanges stores what the registry has wrong of its members.
func (r *replica) announceChanges(ctx context.Context) error {
	servers := r.Servers()
	if len(servers) == 0 {
		return registry.ErrClosed
	}
	for _, m := range stale(r.View().Members, servers, r.Applies()) {
		if err := r.announce(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// Restore loads a backup once the registry has the members and their versions, which a cluster that has only just
// formed may still lack. The restored state keeps the members that it finds, and suits their versions.
func (r *replica) Restore(ctx context.Context, from io.Reader, force bool) (registry.Restored, error) {
	if err := r.complete(ctx); err != nil {
		return registry.Restored{}, fmt.Errorf("restore: %w", err)
	}
	r.Members(ctx) // asks each for its version
	if err := r.announceChanges(ctx); err != nil {
		return registry.Restored{}, fmt.Errorf("restore: %w", err)
	}
	return r.Node.Restore(ctx, from, force)
}

// stale are the members of which the registry says something else than the
// cluster's list and what they said they apply.
func stale(known map[string]registry.Member, servers []raftnode.Server, applies map[string]int) []registry.Member {
	var out []registry.Member
	for _, id := range slices.Sorted(maps.Keys(known)) {
		m := known[id]
		if !slices.ContainsFunc(servers, func(s raftnode.Server) bool { return s.ID == id }) {
			out = append(out, registry.Member{ID: id})
		} else if has, asked := applies[id]; asked && has != m.CommandVersion {
			m.CommandVersion = has
			out = append(out, m)
		}
	}
	return out
}

func clusterError(err error) error {
	if errors.Is(err, raftnode.ErrNotFit) || errors.Is(err, raftnode.ErrQuorum) || errors.Is(err, raftnode.ErrNotMember) {
		return &apiserver.ClusterRefusal{Why: err.Error(), Unknown: errors.Is(err, raftnode.ErrNotMember)}
	}
	return err
}
