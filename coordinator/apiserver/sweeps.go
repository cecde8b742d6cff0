package apiserver

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/sweepstate"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/comparison"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The paths of one sweep.
const (
	sweepPath    = "/v1/sweeps/{id}"
	progressPath = sweepPath + "/progress"
)

// body wraps an answer's document the way huma wants it.
type body[T any] struct{ Body T }

func (s *server) registerSweeps(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "submit", Method: http.MethodPost, Path: "/v1/sweeps", Summary: "Submit a matrix", MaxBodyBytes: maxBody},
		func(ctx context.Context, in *struct {
			Key  string `header:"Idempotency-Key" maxLength:"64" pattern:"^[A-Za-z0-9_-]+$" doc:"unique key chosen by the client; retries with the same key take effect once"`
			Body api.Submission
		}) (*body[coordinator.SubmitReply], error) {
			reply, err := s.Sweeps.Submit(ctx, coordinator.SubmitRequest{Source: in.Body.Source, Set: in.Body.Set, Origin: in.Body.Origin,
				Again: in.Body.Again, Remeasure: in.Body.Remeasure, Request: in.Key, By: tokenName(ctx),
				ReplacePolicy: in.Body.ReplacePolicy, OnlyOrigin: in.Body.OnlyOrigin})
			return respond(s, reply, err)
		})
	huma.Register(h, huma.Operation{OperationID: "sweeps", Method: http.MethodGet, Path: "/v1/sweeps", Summary: "List sweeps"},
		func(context.Context, *struct{}) (*body[api.SweepList], error) {
			view, at := s.look()
			return &body[api.SweepList]{api.SweepList{Sweeps: s.markFitting(view, s.tally.SweepList(view)),
				Position: at}}, nil
		})
	s.registerProgress(h)
	s.registerStanding(h)
	s.registerSweepReport(h)
	huma.Register(h, huma.Operation{OperationID: "cancel", Method: http.MethodPost, Path: "/v1/sweeps/{id}/cancel",
		Summary: "Cancel a sweep"},
		func(ctx context.Context, in *struct {
			ID string `path:"id"`
		}) (*body[api.Cancelled], error) {
			closed, err := s.Sweeps.Cancel(ctx, proto.MatrixID(in.ID))
			return respond(s, api.Cancelled{ID: proto.MatrixID(in.ID), Closed: closed}, err)
		})
}

// registerSweepReport serves the status and the results of one sweep.
func (s *server) registerSweepReport(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "sweep", Method: http.MethodGet, Path: sweepPath, Summary: "Status and results of a sweep"},
		func(ctx context.Context, in *struct {
			ID            string `path:"id"`
			Brief         bool   `query:"brief" doc:"of a sweep with over 500 cells, list only a sample"`
			Authorization string `header:"Authorization" hidden:"true"`
		}) (*body[api.SweepReport], error) {
			view, at := s.look()
			report, ok := view.Report(proto.MatrixID(in.ID))
			if !ok {
				return nil, s.problemOf(coordinator.ErrUnknownSweep)
			}
			sweep := view.Sweeps[report.Matrix.ID]
			report.Role, report.Submitted, report.By, report.Rollout = at.Role, sweep.Submitted, sweep.By, view.RolloutOf(sweep)
			if sweep.Standing() {
				report.PolicyGPU = rollout.DescribePolicy(sweep).GPU
			}
			report.RunCount = plan.CountRunsMade(&s.tally, view, sweep)
			report.Missing = s.states.Lacking(view, sweep.ID, s.missing.all(view))
			report.Missing = lists.Keep(report.Missing, func(m proto.MissingFormula) bool {
				return !sweep.OnlyTestsLimit(m.Group.Workload)
			})
			adviser := quota.Adviser{View: view, Index: &s.subjects}
			adviser.Remark(report.Cells)
			report.Coefficients = lists.Keep(report.Coefficients, func(c proto.Coefficients) bool {
				return !sweep.OnlyTestsLimit(c.Group.Workload)
			})
			report.Coefficients = servedFormulas(revision.Open(view, &s.subjects), report.Coefficients)
			var panics []proto.Wait
			if report.State == registry.SweepRunning || len(report.Missing) > 0 {
				leader := s.leaderWork(ctx, in.Authorization)
				report.Backlog = leader.Backlogs[sweep.ID]
				panics = listPanicsOf(leader, sweep, report.State != registry.SweepRunning && !report.IsFitting())
			}
			switch report.State {
			case registry.SweepRunning:
				report.Runs = s.estimateRuns(view, sweep, report.Backlog)
				sweepstate.MarkQueued(report.Cells, s.reachableAgents(ctx, in.Authorization))
			case registry.SweepSettled:
				report.Comparison = comparison.OfSweep(view, sweep)
			}
			_, checks := view.CheckProgress(sweep)
			forAgents := func(agents []proto.AgentInfo) []proto.Wait {
				if report.State != registry.SweepRunning {
					return outage.Unserved(report.Origin, checks, agents)
				}
				return outage.WaitsForAgents(report, agents)
			}
			if report.State == registry.SweepRunning || len(checks) > 0 {
				report.Waits = s.waits(ctx, sweep.ID, in.Authorization, forAgents)
			}
			report.Waits = append(report.Waits, panics...)
			if in.Brief {
				report = report.Brief()
			}
			return &body[api.SweepReport]{api.SweepReport{Report: report, AgeSeconds: at.AgeSeconds}}, nil
		})
}

// markFitting sets Fitting in those sweeps for which a report's IsFitting would be true.
func (s *server) markFitting(view registry.View, sweeps []registry.Summary) []registry.Summary {
	awaited := s.states.Awaited(view, s.missing.all(view))
	for i, sweep := range sweeps {
		checks, _ := view.CheckProgress(view.Sweeps[sweep.Matrix.ID])
		report := proto.Report{State: sweep.State, Checks: checks, Missing: awaited[sweep.Matrix.ID]}
		sweeps[i].Fitting = report.IsFitting()
	}
	return sweeps
}

// servedFormulas replaces the formulas that are in force by what /v1/coefficients gives for them.
func servedFormulas(book revision.Book, items []proto.Coefficients) []proto.Coefficients {
	served := []proto.Coefficients{}
	for _, set := range lists.Group(items, registry.KeyOf) {
		key := registry.KeyOf(set[0])
		if stored := book.View.Coefficients[key]; stored != nil && stored.Revision == set[0].Revision {
			set = book.Read(revision.Query{Groups: []registry.GroupKey{key}}).Set
		}
		served = append(served, formulaset.Set(lists.Map(set, formulaset.WithoutNeeds)).WithFit(nil)...)
	}
	return served
}
