package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
)

// Repeater records settled cells again; only the leader can.
type Repeater interface {
	Repeat(ctx context.Context, r coordinator.RepeatRequest) (coordinator.SubmitReply, error)
}

// Repetition is the body of a repeat.
type Repetition struct {
	Cells   []proto.CellID `json:"cells" minItems:"1"`
	Repeats int            `json:"repeats" minimum:"1" maximum:"20"`
	// Request makes the same again harmless; see Submission.
	Request string `json:"-"`
}

// SweepComparison is a comparison of two sweeps, and where it stands.
type SweepComparison struct {
	diff.Document
	Position
}

// compareSweepsQuery names two sweeps and how they are judged.
type compareSweepsQuery struct {
	After        string  `query:"after" required:"true" doc:"id of the newer sweep"`
	Before       string  `query:"before" doc:"id of the baseline sweep; by default, the same cells on the older driver that most agents have"`
	BeforeDriver string  `query:"before_driver" doc:"driver version; required if the sweep has several"`
	AfterDriver  string  `query:"after_driver" doc:"driver version; required if the sweep has several"`
	Margin       int64   `query:"margin_bytes" minimum:"1" default:"16777216" doc:"largest difference in memory that counts as the same"`
	Confidence   float64 `query:"confidence" minimum:"0.5" maximum:"0.999" default:"0.95" doc:"statistical confidence level"`
	Card         int64   `query:"card_bytes" minimum:"0" doc:"also list the jobs that no longer fit a GPU with this much memory; 0 to skip"`
}

func (s *server) registerRollout(h huma.API, quotas *adviser) {
	r := &rollouts{adviser: quotas}
	huma.Register(h, huma.Operation{OperationID: "compare-sweeps", Method: http.MethodGet, Path: "/v1/compare", Summary: "Compare the memory use of two sweeps"},
		func(ctx context.Context, q *compareSweepsQuery) (*body[SweepComparison], error) {
			found, err := r.compare(ctx, *q, true)
			return &body[SweepComparison]{found}, err
		})
	huma.Register(h, huma.Operation{OperationID: "rollouts", Method: http.MethodGet, Path: "/v1/rollouts", Summary: "What to do after each rollout, and the policies that cannot start a sweep"},
		func(ctx context.Context, _ *struct{}) (*body[RolloutList], error) {
			return &body[RolloutList]{r.list(ctx)}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "repeat", Method: http.MethodPost, Path: "/v1/sweeps/{id}/repeat", Summary: "Record finished cells again"},
		func(ctx context.Context, in *struct {
			ID   string `path:"id"`
			Key  string `header:"Idempotency-Key" maxLength:"64" pattern:"^[A-Za-z0-9_-]+$" doc:"unique key chosen by the client; retries with the same key take effect once"`
			Body Repetition
		}) (*body[coordinator.SubmitReply], error) {
			again, ok := s.Sweeps.(Repeater)
			if !ok {
				return nil, problem(http.StatusServiceUnavailable, CodeUnavailable, "this coordinator does not support repeating a sweep's runs (matrix diff --repeat)")
			}
			reply, err := again.Repeat(ctx, coordinator.RepeatRequest{Of: proto.MatrixID(in.ID), Cells: in.Body.Cells, Repeats: in.Body.Repeats, Request: in.Key})
			return respond(s, reply, err)
		})
}

// compare compares two sweeps. findLongest also searches for the longest input, which the conclusion does not need.
func (r *rollouts) compare(ctx context.Context, q compareSweepsQuery, findLongest bool) (SweepComparison, error) {
	var refused error
	found, err := answered(ctx, r.adviser, func(a quota.Adviser) (found SweepComparison, _ error) {
		found.Position = Position(a.At)
		found.Document, refused = compareSweeps(a, q, findLongest)
		return found, nil
	})
	switch {
	case errors.Is(refused, diff.ErrInput):
		return SweepComparison{}, problem(http.StatusUnprocessableEntity, CodeBadRequest, refused.Error())
	case refused != nil:
		return SweepComparison{}, r.problemOf(refused)
	case err != nil:
		return SweepComparison{}, err
	}
	return found.Body, nil
}

func compareSweeps(a quota.Adviser, q compareSweepsQuery, findLongest bool) (diff.Document, error) {
	v, agents := a.View, a.Agents()
	after := v.Sweeps[proto.MatrixID(q.After)]
	if after == nil {
		return diff.Document{}, fmt.Errorf("compare %q: %w", q.After, coordinator.ErrUnknownSweep)
	}
	if q.Before == "" {
		before, driver, newer := rollout.BaseInService(v, after, agents)
		if newer {
			return diff.Document{}, fmt.Errorf("%w: all sweeps that finished before %s used newer drivers; name the sweep to compare it with", diff.ErrInput, q.After)
		}
		if before == nil {
			return diff.Document{}, fmt.Errorf("%w: no sweep that finished before %s ran the same cells with another driver or torch version; name the sweep to compare it with", diff.ErrInput, q.After)
		}
		q.Before, q.BeforeDriver = string(before.ID), driver
	}
	before, ok := v.Report(proto.MatrixID(q.Before))
	if !ok {
		return diff.Document{}, fmt.Errorf("compare %q: %w", q.Before, coordinator.ErrUnknownSweep)
	}
	report, _ := v.Report(after.ID)
	sides := []diff.Side{{Name: q.Before, Report: before, Driver: q.BeforeDriver}, {Name: q.After, Report: report, Driver: q.AfterDriver}}
	for i := range sides {
		askFleet(a, &sides[i], findLongest)
		addHosts(v, &sides[i], agents)
	}
	return diff.Sweeps(sides[0], sides[1], diff.Options{Margin: proto.Bytes(q.Margin), Confidence: q.Confidence, Card: proto.Bytes(q.Card)})
}

// CompareSweeps compares two sweeps; see compareSweepsQuery for the parameters.
func (c *Client) CompareSweeps(ctx context.Context, question url.Values) (SweepComparison, error) {
	return ask[SweepComparison](ctx, c, http.MethodGet, "/v1/compare?"+question.Encode(), nil)
}

// Repeat records settled cells again. It counts once: see Submit.
func (c *Client) Repeat(ctx context.Context, of proto.MatrixID, r Repetition) (coordinator.SubmitReply, error) {
	return askOnce[coordinator.SubmitReply](ctx, c, r.Request, "/v1/sweeps/"+url.PathEscape(string(of))+"/repeat", r)
}
