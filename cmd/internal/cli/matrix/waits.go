package matrix

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// otherOrigin adds to the errors of a matrix that all online agents are of the other origin, if they are. Its GPUs and
// drivers may be those that are "installed", of which there are then none.
func otherOrigin(ctx context.Context, client *api.Client, origin proto.Origin, err error) error {
	if !cli.HasCode(err, api.CodeBadMatrix) {
		return err
	}
	origins := onlineOrigins(ctx, client)
	if len(origins) == 0 || slices.Contains(origins, string(origin)) {
		return err
	}
	return exitcode.Usagef("%w\nno online agent is %s; all are %s: pass --origin %[3]s to use them", err, origin, origins[0])
}

// agentLister is the part of api.Client that lists agents.
type agentLister interface {
	Agents(ctx context.Context) (api.AgentList, error)
	AllAgents(ctx context.Context) (api.AgentList, error)
}

// onlineOrigins returns the origins that online agents have; none if the fleet does not say.
func onlineOrigins(ctx context.Context, client agentLister) []string {
	limited, cancel := context.WithTimeout(ctx, cli.RequestTimeout)
	defer cancel()
	list, err := client.Agents(limited)
	isQueueAway := cli.HasCode(err, api.CodeUnavailable)
	isQueueSlow := err != nil && limited.Err() != nil
	if isQueueAway || isQueueSlow { // go by those that were online until then
		list, _ = client.AllAgents(ctx)
		isOffline := func(a proto.AgentInfo) bool { return a.State == proto.AgentOffline }
		list.Agents = slices.DeleteFunc(list.Agents, isOffline)
	}
	return distinct(list.Agents, func(a proto.AgentInfo) string { return string(a.Origin) })
}
