package apiserver

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// jobStatuses says where the changes of jobs stand. It keeps what saves work between requests.
type jobStatuses struct {
	*server
	policies rollout.Policies
	survey   atomic.Pointer[jobchange.Survey]
}

// describeFleet returns what statuses are made from.
func (j *jobStatuses) describeFleet(ctx context.Context, view registry.View) jobstatus.Fleet {
	survey := j.survey.Load()
	if survey == nil || survey.View().AppliedIndex != view.AppliedIndex {
		survey = jobchange.NewSurvey(view)
		j.survey.Store(survey)
	}
	online, err := j.recentAgents(ctx)
	if err != nil { // NATS has a finding of its own
		online = inventory.LastOnline(view)
	}
	return jobstatus.Fleet{Survey: survey, Policies: &j.policies, Online: online, Now: time.Now()}
}

// list returns nothing while this coordinator is catching up.
func (j *jobStatuses) list(ctx context.Context) []jobstatus.Status {
	view, ok := j.currentView()
	if !ok || len(view.Jobs.Agents) == 0 {
		return nil
	}
	return jobstatus.List(j.describeFleet(ctx, view))
}

func (j *jobStatuses) listInquiries(ctx context.Context, view registry.View) []jobstatus.Inquiry {
	if len(view.Suspicions) == 0 {
		return nil
	}
	return jobstatus.ListInquiries(j.describeFleet(ctx, view))
}

// withReportNote tells a job if its cap was just too low for another, and what the fleet is doing about that.
func (j *jobStatuses) withReportNote(ctx context.Context, view registry.View, r api.Recommendation) api.Recommendation {
	for _, s := range jobstatus.ListCapsTooLow(view, r) {
		if note := j.describeFleet(ctx, view).Inquire(s).Note(); note != "" {
			r = r.WithWarnings(warning.List{warning.New(warning.JobReported, note)})
			break
		}
	}
	return r
}

func (j *jobStatuses) check(ctx context.Context) health.Report {
	view, ok := j.currentView()
	if !ok {
		return health.Report{}
	}
	reported := jobstatus.ReportInquiries(j.listInquiries(ctx, view))
	behind := j.planCatchUp(ctx, view)
	isInUse := func(s jobstatus.Status) bool { return !behind.IsDismissed(s.Origin, s.Matrix) }
	statuses := lists.Keep(j.list(ctx), isInUse)
	return health.Report{Findings: append(jobstatus.Findings(statuses), reported...)}
}

// describe adds what is no finding.
func (j *jobStatuses) describe(ctx context.Context, h *api.Health) {
	view, isCurrent := j.currentView()
	h.Empty = isCurrent && view.Empty()
	statuses := j.list(ctx)
	h.UnderWay = jobstatus.ListActivities(statuses)
	h.Jobs = jobstatus.ListRemarks(statuses, time.Now())
}
