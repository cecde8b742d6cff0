package inventory

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// installedJobs is the cover.Installed of some GPUs whose agents say the same.
type installedJobs struct {
	survey *jobchange.Survey
	// gpu is the first of them.
	gpu *registry.GPU
}

// ExplainChange says why a job's results may not be those of what the agent would run, or returns "" if they are.
// An agent that does not tell raises no doubt until the job is known to have changed elsewhere.
func (i *installedJobs) ExplainChange(claim cover.Claim) string {
	w := claim.Workload
	if w.Name == "" {
		return ""
	}
	view := i.survey.View()
	has := view.JobOn(i.gpu.ID, w)
	id := w.JobID(i.gpu.Origin)
	isSilent := has.Status == registry.JobUnreported && has.Workload.JobID(i.gpu.Origin) == id
	switch {
	case has.Status == registry.JobAbsent:
		return ""
	case isSilent && view.Jobs.Known[id].HasSeveralVersions():
		return "whose agent has not said which version of the job it has; start or upgrade that agent"
	case isSilent && view.Jobs.Agents[i.gpu.ID] == nil:
		return ""
	}
	if has.Workload.Equal(w) && i.survey.Covers(i.gpu, has, claim.Question) {
		return ""
	}
	d := i.survey.Find(i.gpu, has)
	changed := i.survey.DescribeChange(d, w)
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

// MayRun reports whether the agent may still have a version of a job, or lacks the job altogether.
func (i *installedJobs) MayRun(w proto.Workload) bool {
	has := i.survey.View().JobOn(i.gpu.ID, w)
	return has.Status != registry.JobChanged && (has.Status == registry.JobAbsent || has.Workload.Equal(w))
}
