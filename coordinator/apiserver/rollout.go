package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// compareSweepsQuery names two sweeps and how they are judged.
type compareSweepsQuery struct {
	After        string  `query:"after" required:"true" doc:"id of the newer sweep"`
	Before       string  `query:"before" doc:"id of the baseline sweep; by default, the same cells on the stack that the GPUs came from"`
	BeforeGPU    string  `query:"before_gpu" doc:"GPU model; by default that of the newer sweep, if the baseline has several"`
	AfterGPU     string  `query:"after_gpu" doc:"GPU model; required if the sweep has several and before is given"`
	BeforeDriver string  `query:"before_driver" doc:"driver version; required if the sweep has several"`
	AfterDriver  string  `query:"after_driver" doc:"driver version; required if the sweep has several"`
	Margin       int64   `query:"margin_bytes" minimum:"1" default:"16777216" doc:"largest difference in memory that counts as the same"`
	Confidence   float64 `query:"confidence" minimum:"0.5" maximum:"0.999" default:"0.95" doc:"statistical confidence level"`
	Card         int64   `query:"card_bytes" minimum:"0" doc:"also list the jobs that no longer fit a GPU with this much memory; 0 to skip"`
}

func (s *server) registerRollout(h huma.API, quotas *adviser) {
	r := &rollouts{adviser: quotas, conclusions: map[rolloutKey]conclusion{}}
	s.Monitor.Add(r.checkOpen)
	s.Sweeps.CountOpenRolloutsWith(r.countOpen)
	huma.Register(h, huma.Operation{OperationID: "compare-sweeps", Method: http.MethodGet, Path: "/v1/compare", Summary: "Compare the memory use of two sweeps"},
		func(ctx context.Context, q *compareSweepsQuery) (*body[api.SweepComparison], error) {
			found, err := r.compare(ctx, *q)
			if err == nil {
				r.markRolledBack(ctx, &found.Body.Document)
				r.qualifyReport(ctx, &found.Body.Document)
			}
			return found, err
		})
	huma.Register(h, huma.Operation{OperationID: "rollouts", Method: http.MethodGet, Path: "/v1/rollouts", Summary: "What to do after each rollout, the policies in force, and the sweeps that they cannot start"},
		func(ctx context.Context, _ *struct{}) (*body[api.RolloutList], error) {
			return &body[api.RolloutList]{r.list(ctx)}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "acknowledge", Method: http.MethodPost, Path: "/v1/sweeps/{id}/acknowledge", Summary: "Close a sweep's rollout until its conclusion gets worse"},
		func(ctx context.Context, in *struct {
			ID string `path:"id"`
		}) (*body[api.Acknowledged], error) {
			defer s.Monitor.Expire()
			acknowledged, err := r.acknowledge(ctx, proto.MatrixID(in.ID))
			return respond(s, acknowledged, err)
		})
	s.registerDismiss(h)
	huma.Register(h, huma.Operation{OperationID: "repeat", Method: http.MethodPost, Path: "/v1/sweeps/{id}/repeat", Summary: "Record finished cells again"},
		func(ctx context.Context, in *struct {
			ID   string `path:"id"`
			Key  string `header:"Idempotency-Key" maxLength:"64" pattern:"^[A-Za-z0-9_-]+$" doc:"unique key chosen by the client; retries with the same key take effect once"`
			Body api.Repetition
		}) (*body[coordinator.SubmitReply], error) {
			reply, err := s.Sweeps.Repeat(ctx, coordinator.RepeatRequest{
				Of: proto.MatrixID(in.ID), Cells: in.Body.Cells, Repeats: in.Body.Repeats, Request: in.Key,
			})
			return respond(s, reply, err)
		})
}

// compare compares two sweeps.
func (r *rollouts) compare(ctx context.Context, q compareSweepsQuery) (*body[api.SweepComparison], error) {
	return answered(ctx, r.adviser, func(a quota.Adviser) (api.SweepComparison, error) {
		found, err := compareSweeps(a, q)
		return api.SweepComparison{Document: found, Position: api.Position(a.At)}, err
	})
}

// markRolledBack marks a report whose new stack belongs to a rollout that was rolled back.
func (r *rollouts) markRolledBack(ctx context.Context, d *diff.Document) {
	view, _ := r.look()
	for _, c := range r.history.List(view, r.knownAgents(ctx)) {
		if c.RolledBack && c.After == d.After.Sweep.ID && c.To.GPU == d.After.GPU && c.To.Driver == d.After.Driver {
			d.Report.MarkRolledBack(c.From, c.To)
			return
		}
	}
}

func compareSweeps(a quota.Adviser, q compareSweepsQuery) (diff.Document, error) {
	if s := a.View.Sweeps[proto.MatrixID(q.After)]; rollout.IsCorrection(s) && cmp.Or(q.Before, q.After) == q.After {
		return describeCorrection(s, a.View.ReportedRecord(s).Cell), nil
	}
	if q.Before == "" {
		if err := chooseBaseline(a.View, &q, a.Agents()); err != nil {
			return diff.Document{}, err
		}
	}
	after, err := fleetSide(a, proto.MatrixID(q.After), q.AfterGPU, q.AfterDriver)
	if err != nil {
		return diff.Document{}, err
	}
	if s := a.View.Sweeps[proto.MatrixID(q.Before)]; s != nil && q.BeforeGPU == "" {
		q.BeforeGPU = sameModel(a.View.StacksOf(s), after)
	}
	before, err := fleetSide(a, proto.MatrixID(q.Before), q.BeforeGPU, q.BeforeDriver)
	if err != nil {
		return diff.Document{}, err
	}
	return diff.Sweeps(before, after, diff.Options{Margin: proto.Bytes(q.Margin), Confidence: q.Confidence, Card: proto.Bytes(q.Card)})
}

// describeCorrection returns the rollout report of a miss at a reported size.
func describeCorrection(s *registry.Sweep, cell proto.Cell) diff.Document {
	sizeOf := func(a registry.Answer) diff.Size {
		size := diff.Size{Boundary: a.Boundary, Cap: a.Cap, Reserve: a.Reserve, Card: a.Card}
		if a.Reserve > 0 {
			size.JobsPerCard = int(a.Card / a.Reserve)
		}
		return size
	}
	correction := diff.Correction{Sweep: proto.MatrixRef{Name: s.Name, ID: s.ID}, Origin: s.Origin, Cell: cell}
	for _, a := range s.Reported.Answers {
		change := diff.SizeChange{SeqLen: a.SeqLen, Batch: a.Batch, Before: sizeOf(a.Before), After: sizeOf(a.After)}
		correction.Sizes = append(correction.Sizes, change)
	}
	return correction.Document()
}

// sameModel returns the GPU model of a side if one of these stacks has it, and "" otherwise.
func sameModel(stacks []registry.StackCells, side diff.Side) string {
	if side.GPU != "" {
		side.Report = diff.OnGPU(side.Report, side.GPU)
	}
	models := diff.GPUs(side.Report)
	if len(models) == 1 && slices.ContainsFunc(stacks, func(on registry.StackCells) bool { return on.GPU == models[0] }) {
		return models[0]
	}
	return ""
}

// chooseBaseline completes a query that names only the newer sweep.
func chooseBaseline(v registry.View, q *compareSweepsQuery, agents []proto.AgentInfo) error {
	after := v.Sweeps[proto.MatrixID(q.After)]
	if after == nil {
		return fmt.Errorf("compare %q: %w", q.After, coordinator.ErrUnknownSweep)
	}
	for _, c := range rollout.DefaultComparisons(v, after, agents) {
		if (q.AfterGPU == "" || cards.SameGPU(q.AfterGPU, c.To.GPU)) && (q.AfterDriver == "" || q.AfterDriver == c.To.Driver) {
			q.Before, q.BeforeGPU, q.BeforeDriver, q.AfterGPU, q.AfterDriver = string(c.Before), c.From.GPU, c.From.Driver, c.To.GPU, c.To.Driver
			return nil
		}
	}
	report, _ := v.Report(after.ID)
	_, _, newer := rollout.BaseInService(v, after, agents)
	why := fmt.Sprintf("no sweep that finished before %s ran the same cells with another card, driver or torch version; name the sweep to compare it with", q.After)
	switch {
	case report.State == registry.SweepRunning:
		why = fmt.Sprintf("%s has not finished yet (%d of %d cells); wait for it with: fleetctl matrix status %[1]s --wait", q.After, report.Counts.Settled(), report.Counts.Total)
	case newer:
		why = fmt.Sprintf("all sweeps that finished before %s used newer drivers, which no GPU has or came from; name the sweep to compare it with", q.After)
	case len(diff.GPUs(report)) > 1:
		why = fmt.Sprintf("no GPU model of %s has results from an earlier driver or torch version; to compare two of its models (%s), give --gpu twice",
			q.After, strings.Join(diff.GPUs(report), ", "))
	}
	return fmt.Errorf("%w: %s", diff.ErrInput, why)
}
