package standing

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A dismissal holds until the next change: a GPU of the matrix's target gets a setup that none had, one of its jobs
// grows, or somebody submits the matrix again. A rollout that reaches more nodes is no new change.

// isDismissed takes all wishes of one name.
func (j *judge) isDismissed(wishes []*wish) bool {
	var dismissal *registry.Dismissal
	var submitted uint64
	for _, s := range listSweeps(wishes) {
		if s.Dismissed != nil && (dismissal == nil || s.Dismissed.Index > dismissal.Index) {
			dismissal = s.Dismissed
		}
		if s.IsByHand() {
			submitted = max(submitted, s.Index)
		}
	}
	if dismissal == nil || submitted > dismissal.Index {
		return false
	}
	for _, increase := range j.View.Inventory.Increases.Since(dismissal.Index) {
		hasGrown := func(w *wish) bool {
			return w.origin == increase.Origin && w.job.Name == increase.Workload && w.isFor(increase.GPU)
		}
		if slices.ContainsFunc(wishes, hasGrown) {
			return false
		}
	}
	return dismissal.Setups.Include(j.listSetups(wishes))
}

// listSetups returns those of the GPUs that could run some wishes of one name.
func (j *judge) listSetups(wishes []*wish) (setups registry.Setups) {
	copies := map[proto.AgentID][]string{}
	for _, w := range wishes {
		for _, h := range j.listHosts(w.origin, w.job) {
			if !w.isFor(h.stack.GPU) {
				continue
			}
			text := j.describeCopy(w.origin, h.InstalledJob)
			for _, a := range h.agents {
				copies[a.ID] = append(copies[a.ID], text)
			}
		}
	}
	for _, a := range j.Agents {
		if len(copies[a.ID]) == 0 {
			continue
		}
		setup := setupOf(a.Stack, j.View.Inventory.GPUs[a.ID])
		distinct := lists.Distinct(copies[a.ID], func(text string) string { return text })
		setup.Jobs = proto.ShortDigest(fmt.Append(nil, distinct))
		setups = setups.With(setup)
	}
	return setups
}

// describeCopy returns a text that changes when a job is edited. It stays when an agent merely begins to watch the
// job, and when an edit becomes a version.
func (j *judge) describeCopy(origin proto.Origin, has registry.InstalledJob) string {
	id := has.Workload.JobID(origin)
	job := j.View.Jobs.Known[id]
	if job == nil || has.State.Copy == job.Copies[0].ID {
		return string(id)
	}
	return string(id) + string(has.State.Copy)
}
