package rollout

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// WorkloadOf returns a version of a sweep's first job.
func WorkloadOf(v registry.View, s *registry.Sweep) proto.Workload {
	return v.RecordOf(s, s.Cells[0]).Cell.Workload
}

// listFollowers returns the sweeps of a changed job's other matrices, which follow the sweep that a policy has just
// started. A matrix with a policy of its own is left to that.
func listFollowers(v registry.View, first *registry.AddSweep, n newStack) (followers []registry.AddSweep) {
	at := slices.IndexFunc(n.agents, func(a proto.AgentInfo) bool { return a.ID == n.agent })
	survey := jobchange.NewSurvey(v)
	var unswept []jobchange.Unswept
	for _, job := range jobchange.VersionsOf(first.Cells) {
		d, hasJob := survey.FindAgent(n.agents[at], job)
		if !hasJob || !d.Workload.Equal(job) {
			continue
		}
		for _, matrix := range d.Unswept {
			matrix.Cells = slices.Clone(matrix.Cells)
			for i := range matrix.Cells {
				matrix.Cells[i].Workload = job
				matrix.Cells[i].Torch = first.Cells[0].Torch
				matrix.Cells[i].CUDA = first.Cells[0].CUDA
			}
			unswept = append(unswept, matrix)
		}
	}
	for _, ofMatrix := range lists.Group(unswept, func(u jobchange.Unswept) proto.MatrixID { return u.Sweep.ID }) {
		old := ofMatrix[0].Sweep
		if old.Name == first.Name || PolicyNamed(v, old.Origin, old.Name) != nil {
			continue
		}
		add := *first
		add.Name = old.Name
		add.Search = old.Search
		add.Source = old.Source
		add.Set = old.Set
		add.Cells = slices.Concat(lists.Map(ofMatrix, func(u jobchange.Unswept) []proto.Cell { return u.Cells })...)
		add.ID = newSweepID(v, add)
		followers = append(followers, add)
	}
	return followers
}
