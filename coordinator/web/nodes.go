package web

import (
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// driverNodes are the agents of one driver, and the newest sweep with a verdict on it.
type driverNodes struct {
	api.AgentGroup
	Judged *registry.Summary
}

func (s *site) nodes(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := listSweeps(r, client)
	if err != nil {
		return nil, err
	}
	list, err := client.Agents(r.Context())
	var out []driverNodes
	for _, group := range api.GroupAgents(list.Agents) {
		nodes := driverNodes{AgentGroup: group}
		for _, sweep := range sweeps.Sweeps {
			if sweep.Origin != group.Origin || sweep.Rollout == nil || sweep.Rollout.Verdict == nil || sweep.Rollout.Trigger != nil && sweep.Rollout.Trigger.Repeats > 0 {
				continue
			}
			if to := sweep.Rollout.Verdict.To; to.GPU == group.GPU && to.Driver == group.Driver && !isTorchUpgrade(*sweep.Rollout.Verdict) {
				nodes.Judged = &sweep
				break
			}
		}
		out = append(out, nodes)
	}
	return out, err
}

func isTorchUpgrade(v proto.SweepVerdict) bool {
	return v.From.GPU == v.To.GPU && v.From.Driver == v.To.Driver
}
