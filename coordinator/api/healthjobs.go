package api

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
)

// jobStatuses says where the changes of jobs stand. It keeps what saves work between requests.
type jobStatuses struct {
	*server
	policies rollout.Policies
	survey   atomic.Pointer[jobchange.Survey]
}

// list returns nothing while this coordinator is catching up.
func (j *jobStatuses) list(ctx context.Context) []jobstatus.Status {
	view, ok := j.currentView()
	if !ok || len(view.Jobs.Agents) == 0 {
		return nil
	}
	survey := j.survey.Load()
	if survey == nil || survey.View().AppliedIndex != view.AppliedIndex {
		survey = jobchange.NewSurvey(view)
		j.survey.Store(survey)
	}
	online, err := j.recentAgents(ctx)
	if err != nil { // NATS has a finding of its own
		online = inventory.LastOnline(view)
	}
	return jobstatus.List(jobstatus.Fleet{Survey: survey, Policies: &j.policies, Online: online, Now: time.Now()})
}

func (j *jobStatuses) check(ctx context.Context) health.Report {
	view, ok := j.currentView()
	if !ok {
		return health.Report{}
	}
	statuses := j.list(ctx)
	reported := jobstatus.ReportInquiries(jobstatus.ListInquiries(view, statuses, time.Now()))
	return health.Report{Findings: append(jobstatus.Findings(statuses), reported...)}
}

// describe adds what is no finding.
func (j *jobStatuses) describe(ctx context.Context, h *Health) {
	statuses := j.list(ctx)
	h.UnderWay = jobstatus.ListActivities(statuses)
	h.Jobs = jobstatus.ListRemarks(statuses, time.Now())
}
