package apiserver

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (s *server) registerDismiss(h huma.API) {
	operation := huma.Operation{
		OperationID: "dismiss",
		Method:      http.MethodPost,
		Path:        sweepPath + "/dismiss",
		Summary:     "Stop listing a matrix as out of date, until the next change",
	}
	type input struct {
		ID string `path:"id"`
	}
	huma.Register(h, operation, func(ctx context.Context, in *input) (*body[api.Dismissal], error) {
		isDismissed, err := s.Sweeps.Dismiss(ctx, proto.MatrixID(in.ID), tokenName(ctx))
		s.Monitor.Expire()
		return respond(s, api.Dismissal{Dismissed: isDismissed}, err)
	})
}

const (
	// planWithin bounds the work on one plan, so that a check of the fleet's health ends in time.
	// The next goes on with it.
	planWithin = health.CheckTimeout / 2
	// planWait bounds the wait for one. Reading the cells of a very large sweep cannot be stopped halfway.
	planWait = health.CheckTimeout * 4 / 5
)

// planCatchUp says which sweeps are behind.
func (s *server) planCatchUp(ctx context.Context, view registry.View) *standing.Plan {
	agents := s.knownAgents(ctx)
	return awaitPlan(func() *standing.Plan {
		// Others get the plan too, so it does not end with this caller.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), planWithin)
		defer cancel()
		return s.behind.Plan(standing.Fleet{
			View:    view,
			Agents:  agents,
			Index:   (*recommend.Index)(&s.subjects),
			Missing: s.missing.all,
			Stop:    func() bool { return ctx.Err() != nil },
		})
	})
}

// awaitPlan returns an incomplete plan if the real one takes longer than planWait, and lets that end by itself. A panic
// goes to the caller, which makes a finding or an error of it.
func awaitPlan(makePlan func() *standing.Plan) *standing.Plan {
	made := make(chan *standing.Plan, 1)
	panicked := make(chan string, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				panicked <- fmt.Sprintf("%v; %s", p, debug.Stack())
			}
		}()
		made <- makePlan()
	}()
	select {
	case plan := <-made:
		return plan
	case p := <-panicked:
		panic(p)
	case <-time.After(planWait):
		return &standing.Plan{IsIncomplete: true}
	}
}
