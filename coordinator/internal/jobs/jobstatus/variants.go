package jobstatus

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Each combination of a workload's parameters is a job with a status of its own. One policy may sweep several.

// policyJobs is a policy in force, with the jobs that it sweeps.
type policyJobs struct {
	rollout.Policy
	jobs jobchange.Versions
}

func listPolicies(v registry.View, policies *rollout.Policies) []policyJobs {
	return lists.Map(policies.InForce(v), func(policy rollout.Policy) policyJobs {
		return policyJobs{policy, v.JobsOf(v.Sweeps[policy.Sweep.ID])}
	})
}

func findPolicies(all []policyJobs, d jobchange.Deployment) (found []rollout.Policy) {
	for _, policy := range all {
		if policy.jobs.Has(d.Workload) && policy.Covers(d.Origin, d.Stack.GPU) {
			found = append(found, policy.Policy)
		}
	}
	return found
}

// awaitsOtherJob reports whether a spot check of the policy runs for another of its jobs. Its sweep waits for all.
func (j *judge) awaitsOtherJob() bool {
	jobs := jobchange.Versions(j.view.JobsOf(j.view.Sweeps[j.Policy.Sweep.ID]))
	return len(j.view.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool {
		isOfOther := c.Job != j.JobID() && c.Origin == j.Origin && jobs.Has(c.Workload)
		return c.IsRunning() && c.Failures == 0 && isOfOther
	})) > 0
}

// withoutReplacedCommands leaves out the jobs that the agents' command has other parameters for by now, once it has
// been swept with those. No submission could measure them again. Their answers go on warning.
func withoutReplacedCommands(all []jobchange.Deployment) []jobchange.Deployment {
	type command struct {
		pool       proto.Pool
		name, text string
	}
	commandOf := func(d jobchange.Deployment) command {
		text, _ := d.Workload.Command()
		return command{d.Pool(), d.Workload.Name, text}
	}
	isSwept := map[command]bool{}
	for _, d := range all {
		isSwept[commandOf(d)] = isSwept[commandOf(d)] || len(d.Own) > 0
	}
	return lists.Keep(all, func(d jobchange.Deployment) bool {
		return len(d.Own) > 0 || !isSwept[commandOf(d)] || d.Workload.CheckCommandParams() == nil
	})
}

// nameJobs names the jobs of some statuses, which have one workload.
func nameJobs(alike []Status) string {
	variants := lists.Distinct(alike, func(s Status) string { return s.Variant })
	switch {
	case variants[0] == "":
		return alike[0].Workload.Name
	case len(variants) == 1:
		return fmt.Sprintf("%s with %.80s", alike[0].Workload.Name, variants[0])
	}
	return fmt.Sprintf("%s with %.80s and %d more", alike[0].Workload.Name, variants[0], len(variants)-1)
}
