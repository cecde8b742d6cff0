package quota

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// fleetForNodes says where the jobs on compute nodes report. If this command reaches the fleet through loopback, they
// get the addresses that the coordinators know for each other. Where those are no better, it returns a warning.
func (a *app) fleetForNodes(ctx context.Context, client *api.Client) (fleet jobreport.Fleet, warning string) {
	fleet = a.FleetForJobs()
	if a.ChoosesBuiltIn() || fleet.ReachesOtherMachines() {
		return fleet, ""
	}
	cluster, _ := client.Cluster(ctx) // without its members, the warning says what to do
	var addresses []string
	for _, member := range cluster.Members {
		addresses = append(addresses, member.API)
	}
	addresses = slices.DeleteFunc(addresses, func(url string) bool { return url == "" || jobreport.IsLoopback(url) })
	if len(addresses) > 0 {
		fleet.Servers = addresses
		fleet.LoopbackHost = ""
		return fleet, ""
	}
	return fleet, "jobs on other machines cannot report: give --server an address that the compute nodes reach"
}
