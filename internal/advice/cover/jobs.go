package cover

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Installed says which copy of each job a GPU's agent has. GPUs of one stack whose agents say the same share one.
type Installed struct {
	Survey *jobchange.Survey
	// GPU is the first of them.
	GPU *registry.GPU
}

// explainChange says why a job's results may not be those of what the agent would run, or returns "" if they are.
// An agent that does not tell raises no doubt until the job is known to have changed elsewhere. i may be nil.
func (i *Installed) explainChange(claim Claim) string {
	w := claim.Workload
	if i == nil || w.Name == "" {
		return ""
	}
	view := i.Survey.View()
	has := view.JobOn(i.GPU.ID, w)
	id := w.JobID(i.GPU.Origin)
	isSilent := has.Status == registry.JobUnreported && has.Workload.JobID(i.GPU.Origin) == id
	switch {
	case has.Status == registry.JobAbsent:
		return ""
	case isSilent && view.Jobs.Known[id].HasSeveralVersions():
		return "whose agent has not said which version of the job it has; start or upgrade that agent"
	case isSilent && view.Jobs.Agents[i.GPU.ID] == nil:
		return ""
	}
	if has.Workload.Equal(w) && i.Survey.Covers(i.GPU, has, claim.Question) {
		return ""
	}
	d := i.Survey.Find(i.GPU, has)
	changed := i.Survey.DescribeChange(d, w)
	return fmt.Sprintf("where the job has changed (%.120s); %s", changed, describeProgress(view, d))
}

// describeProgress says what the fleet is doing about a changed job.
func describeProgress(v registry.View, d jobchange.Deployment) string {
	if check := d.LastCheck(v); check.IsRunning() {
		return fmt.Sprintf("a spot check has run %d of %d cells", jobchange.CountRecorded(v, check), check.Cells)
	}
	if left := d.InWork(); left > 0 && d.Status != registry.JobChanged {
		return fmt.Sprintf("its sweep has finished %d of %d cells", len(d.Own)-left, len(d.Own))
	}
	return "fleetctl cluster status says more"
}

// mayRun reports whether a record's version of its job may still be on one of the pool's GPUs.
func (p Pool) mayRun(w proto.Workload) bool {
	for _, group := range p.Groups {
		if group.Installed == nil {
			return true
		}
		has := group.Installed.Survey.View().JobOn(group.Installed.GPU.ID, w)
		if has.Status != registry.JobChanged && (has.Status == registry.JobAbsent || has.Workload.Equal(w)) {
			return true
		}
	}
	return len(p.Groups) == 0
}
