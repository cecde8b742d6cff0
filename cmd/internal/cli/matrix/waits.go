package matrix

import (
	"context"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// otherOrigin adds to the errors of a matrix that wants installed agents that those
// which are announced are of the other origin.
func otherOrigin(ctx context.Context, client *api.Client, origin proto.Origin, err error) error {
	if err == nil || !strings.Contains(err.Error(), "is installed, but no ") {
		return err
	}
	origins := onlineOrigins(ctx, client)
	if len(origins) == 0 || slices.Contains(origins, string(origin)) {
		return err
	}
	return exitcode.Usagef("%w\nno online agent is %s; all are %s: pass --origin %[3]s to use them", err, origin, origins[0])
}

// onlineOrigins returns the origins that online agents have; none if the fleet does not say.
func onlineOrigins(ctx context.Context, client *api.Client) []string {
	limited, cancel := context.WithTimeout(ctx, cli.RequestTimeout)
	defer cancel()
	list, _ := client.Agents(limited)
	return distinct(list.Agents, func(a proto.AgentInfo) string { return string(a.Origin) })
}
