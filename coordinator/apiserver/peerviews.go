package apiserver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// peerViewTimeout allows another coordinator to wait for a silent member on its raft port.
const peerViewTimeout = 3 * time.Second

// askOthers reads one document from every other coordinator at once, and returns those that came, ordered by id.
func askOthers[T any](ctx context.Context, s *server, path, authorization string) []T {
	members := s.Registry.View().Members
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(id string) bool { return id == s.ID })
	documents := make([]*T, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			var document T
			if s.askPeer(ctx, members[id].API, path, authorization, &document) == nil {
				documents[i] = &document
			}
		})
	}
	asking.Wait()
	answered := lists.Keep(documents, func(document *T) bool { return document != nil })
	return lists.Map(answered, func(document *T) T { return *document })
}

// addMembersThatOthersReach replaces each member that this coordinator cannot reach by what another one knows of it.
func (s *server) addMembersThatOthersReach(ctx context.Context, members []api.ClusterMember, authorization string) {
	if !slices.ContainsFunc(members, func(m api.ClusterMember) bool { return m.Role == "" }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerViewTimeout)
	defer cancel()
	for _, view := range askOthers[api.ClusterStatus](ctx, s, protocol.ClusterPath, authorization) {
		for _, theirs := range view.Members {
			at := slices.IndexFunc(members, func(m api.ClusterMember) bool { return m.ID == theirs.ID })
			if at < 0 || members[at].Role != "" || theirs.Role == "" {
				continue
			}
			theirs.NewMember = members[at].NewMember
			theirs.Voter = members[at].Voter
			theirs.State = "unknown" // it was compared with another coordinator
			members[at] = theirs
		}
	}
}

// agentsOfOthers returns the online agents as another coordinator lists them. It is false if none can reach NATS.
func (s *server) agentsOfOthers(ctx context.Context, authorization string) ([]proto.AgentInfo, bool) {
	answers, _ := s.othersAgents.get(func() ([]api.AgentList, error) {
		// Other requests share the answer, so it does not end with this one.
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), fleetTimeout)
		defer cancel()
		answers := askOthers[api.AgentList](limited, s, agentsPath, authorization)
		return answers, limited.Err()
	})
	if len(answers) == 0 {
		return nil, false
	}
	return answers[0].Agents, true
}

// othersHaveLeader reports whether any other coordinator knows a leader.
func (s *server) othersHaveLeader(ctx context.Context, authorization string) bool {
	answers, _ := s.othersStatus.get(func() ([]api.Status, error) {
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), fleetTimeout)
		defer cancel()
		answers := askOthers[api.Status](limited, s, ownStatusPath, authorization)
		return answers, limited.Err()
	})
	return slices.ContainsFunc(answers, func(status api.Status) bool { return status.Leader != "" })
}
