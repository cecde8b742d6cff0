package node

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

// LogStart is a service's line when all that it needs is open.
func (a *Process) LogStart(role string, facts ...any) {
	a.Events.With("role", role, "version", a.Version).With(facts...).Info("started")
}

// logCluster writes a line for each change of the leader or of the members, until
// ctx ends. Raft tells a follower of no change of members, so they are looked at.
func logCluster(ctx context.Context, node *raftnode.Node, log *slog.Logger) error {
	look := time.Tick(time.Second)
	var leader string
	var members []string
	for {
		current := lists.Map(node.Servers(), func(s raftnode.Server) string { return s.ID + "@" + s.RaftAddr })
		if !slices.Equal(current, members) {
			log.Info("members of the cluster", "members", strings.Join(current, ","))
		}
		now, changed := node.Leadership()
		switch now.LeaderID {
		case leader:
		case "":
			log.Warn("leader lost", "was", leader)
		default:
			log.Info("leader elected", "leader", now.LeaderID, "term", now.Term)
		}
		leader, members = now.LeaderID, current
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-look:
		}
	}
}
