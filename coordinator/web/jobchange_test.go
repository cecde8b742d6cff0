package web_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// editJob has one host announce an edit of a file with this name, and returns its deployment.
func (f *largeFleet) editJob(file string) (*jobchange.Survey, jobchange.Deployment) {
	gpus := f.View().Inventory.GPUs
	gpu := gpus[slices.Min(slices.Collect(maps.Keys(gpus)))]
	var cell proto.Cell
	for _, r := range f.View().Records.All() {
		if r.Cell.GPU == gpu.Stack.GPU && r.Cell.Driver == gpu.Stack.Driver {
			cell = r.Cell
		}
	}
	part := proto.NewPart(proto.PartFile, file)
	job := registry.Job{ID: cell.Workload.JobID(proto.OriginSimulated), Origin: proto.OriginSimulated}
	job.Workload = cell.Workload
	job.Copies = []registry.Copy{{JobCopy: proto.JobCopy{ID: "old", Parts: proto.Parts{part: "1"}, HasRun: true}}}
	edited := proto.JobState{Copy: "new", Base: "old", Changed: proto.Parts{part: "2"}}
	agent := registry.AgentJobs{ID: gpu.ID, States: map[proto.JobID]proto.JobState{job.ID: edited}}
	update := registry.UpdateJobs{Put: []registry.Job{job}, Agents: []registry.AgentJobs{agent}}
	f.apply(registry.Command{UpdateJobs: &update})
	survey := jobchange.NewSurvey(f.View())
	return survey, survey.Find(gpu, f.View().JobOn(agent.ID, job.Workload))
}

func TestHomeShowsASpotCheckInsteadOfAllIsFine(t *testing.T) {
	f := newHealthyFleet(t)
	survey, d := f.editJob("<b>job.py")
	order := jobchange.Order{Reason: registry.SpotCheckForCopy, Targets: survey.ListTargets(d, d.Unchecked)[:2]}
	f.apply(registry.Command{UpdateJobs: new(jobchange.Start(f.View(), d, order, time.Now()))})
	for _, path := range []string{"/health", "/?live"} {
		page := f.shows(path, "under way", "(&lt;b&gt;job.py)", "has run 0 of 2 cells")
		if strings.Contains(page, allIsFine) {
			t.Errorf("%s says that all is fine", path)
		}
	}
}
