package cluster

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// timeToObject is how long a person at a terminal has to stop a removal after its warning. There is no question,
// because it would block the scripts that are started from a terminal.
const timeToObject = 10 * time.Second

func (a *app) clusterRemoveCommand() *cobra.Command {
	return &cobra.Command{Use: "remove ID", Short: "Remove a coordinator from the cluster", Args: cobra.ExactArgs(1),
		Long: `Remove takes a coordinator out of the cluster, whether it is running or not. A leader
transfers leadership first. The command refuses if the cluster would lose quorum. It
warns if the cluster could then lose no other member, and on a terminal gives you ten
seconds to press Ctrl-C. Stop the coordinator afterwards, and empty its data_dir before
you add it again.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			return a.removeCoordinator(ctx, client, args[0])
		})}
}

func (a *app) removeCoordinator(ctx context.Context, client *api.Client, id string) error {
	status, err := client.Cluster(ctx)
	if err != nil {
		return a.Explain(err)
	}
	if warning := warnOfRemoval(status, id); warning != "" {
		a.Warn(warning)
		if err := a.awaitObjection(ctx, id); err != nil {
			return err
		}
	}
	done, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.NewMember, error) {
		return client.Remove(ctx, id)
	})
	if err != nil {
		return a.Explain(err)
	}
	return a.Print(done, "%s was removed from the cluster; stop it now\n", done.ID)
}

// warnOfRemoval returns a warning if the cluster would have a quorum without a voter, but none to spare.
func warnOfRemoval(status api.ClusterStatus, id string) string {
	if !slices.ContainsFunc(status.Members, func(m api.ClusterMember) bool { return m.ID == id && m.Voter }) {
		return ""
	}
	others := lists.Keep(status.Members, func(m api.ClusterMember) bool { return m.ID != id })
	voters := lists.Keep(others, func(m api.ClusterMember) bool { return m.Voter })
	answering := lists.Keep(voters, func(m api.ClusterMember) bool { return m.Role != "" })
	if len(answering) != len(voters)/2+1 { // with fewer, the leader refuses
		return ""
	}
	advice := "add its replacement first, with fleetctl cluster join"
	switch {
	case len(answering) < len(voters):
		advice = "start the coordinators that are down first"
	case len(voters) < len(others):
		advice = "wait until fleetctl cluster status shows that the new member votes"
	}
	return fmt.Sprintf("without %s, the cluster can lose no other coordinator (%d of %s would answer); %s",
		id, len(answering), lists.Counted(len(voters), "voter"), advice)
}

// awaitObjection gives a person time to press Ctrl-C, and fails if they do.
func (a *app) awaitObjection(ctx context.Context, id string) error {
	screen, isFile := a.Err.(*os.File)
	if !isFile {
		return nil
	}
	if _, err := unix.IoctlGetWinsize(int(screen.Fd()), unix.TIOCGWINSZ); err != nil { // it is no terminal
		return nil
	}
	fmt.Fprintf(a.Err, "removing %s in %s; press Ctrl-C to keep it\n", id, timeToObject)
	select {
	case <-ctx.Done():
		return fmt.Errorf("%s was not removed: %w", id, context.Cause(ctx))
	case <-time.After(timeToObject):
		return nil
	}
}
