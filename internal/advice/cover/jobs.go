package cover

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Installed says which version of each job a GPU's agent has. GPUs whose agents say the same share one.
type Installed struct {
	Jobs   registry.Jobs
	Origin proto.Origin
	// Agent is nil if the GPU's agent has said nothing of its jobs.
	Agent *registry.AgentJobs
}

// explainOtherVersion says why the agent may run another version of a job than w, or returns "" if it does not.
// An agent that does not tell raises no doubt until the job is known to have changed elsewhere. i may be nil.
func (i *Installed) explainOtherVersion(w proto.Workload) string {
	if i == nil || w.Name == "" {
		return ""
	}
	has := i.Jobs.On(i.Agent, i.Origin, w)
	id := w.JobID(i.Origin)
	switch {
	case has.Status == registry.JobAbsent:
		return ""
	case has.Status == registry.JobUnreported && has.Workload.JobID(i.Origin) == id:
		if !i.Jobs.Known[id].HasSeveralVersions() {
			return ""
		}
		return "whose agent has not said which version of the job it has; start or upgrade that agent"
	case has.Status == registry.JobKnown && has.Workload.Equal(w):
		return ""
	}
	changed := i.Jobs.DescribeChange(i.Origin, w, has)
	return fmt.Sprintf("where the job has changed (%.120s); submit its matrix, unless a rollout policy does", changed)
}

// mayRun reports whether a record's version of its job may still be on one of the pool's GPUs.
func (p Pool) mayRun(w proto.Workload) bool {
	for _, group := range p.Groups {
		installed := cmp.Or(group.Installed, &Installed{})
		has := installed.Jobs.On(installed.Agent, installed.Origin, w)
		if has.Status != registry.JobChanged && (has.Status == registry.JobAbsent || has.Workload.Equal(w)) {
			return true
		}
	}
	return len(p.Groups) == 0
}
