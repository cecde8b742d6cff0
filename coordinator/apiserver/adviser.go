package apiserver

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// questionWithin bounds the replays of one question to a fleet.
	questionWithin = time.Minute
	// maxReplays is how many questions replay at once, however many cores there are: each takes memory, and with
	// fewer a slow one would hold up the others. Half as many may be about many inputs.
	maxReplays = 4
)

// The messages of a question that was given up.
const (
	busy        = "this coordinator is busy with other requests: try another one, or retry in a few seconds"
	tookTooLong = "the coordinator gave up after a minute, because its machine is busy or the job has many " +
		"allocations to replay: try again when it is less busy"
)

// adviser answers questions for quotas.
type adviser struct {
	*server
	programs *predict.Programs
	// slots bounds the questions that replay at once, and slotWait how long one waits
	// before it is refused. An answer from the registry or a cache takes no slot.
	slots    chan struct{}
	slotWait time.Duration
	streams  bool
	builtIn  func() (quota.Adviser, error)
}

func newAdviser(s *server) *adviser {
	return &adviser{server: s, programs: s.Sweeps.Programs(), slots: make(chan struct{}, maxReplays),
		slotWait: 20 * time.Second, builtIn: sync.OnceValues(openBuiltIn)}
}

// useSlot makes the sweeps leave a processor to a question that has taken a slot. release gives both back.
func (d *adviser) useSlot() (release func()) {
	done := d.Sweeps.BeginQuestion()
	return func() {
		done()
		<-d.slots
	}
}

func openBuiltIn() (quota.Adviser, error) {
	view, err := builtin.Open()
	return quota.Adviser{View: view, Carried: true, Index: &quota.Index{}}, err
}

// forStreams returns an adviser with slots of its own: a question about many inputs takes
// seconds, and no other should wait for it.
func (d *adviser) forStreams() *adviser {
	return &adviser{server: d.server, programs: d.programs, slots: make(chan struct{}, max(1, cap(d.slots)/2)), slotWait: 4 * time.Second, streams: true, builtIn: d.builtIn}
}

func unavailable(message string) *api.Problem {
	return api.NewProblem(http.StatusServiceUnavailable, api.CodeUnavailable, message)
}

// answered runs one question on this node's view.
func answered[T any](ctx context.Context, d *adviser, ask func(quota.Adviser) (T, error)) (*body[T], error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	_, builtin := d.Registry.(carried)
	// A command that answers from built-in data has no fleet to protect.
	limited := !builtin || ctx.Value(http.ServerContextKey) != nil
	if limited {
		tooSlow := unavailable(tookTooLong).CausedBy(proto.ProblemTooSlow)
		defer time.AfterFunc(questionWithin, func() { abort(tooSlow) }).Stop()
	}
	release := func() {}
	takeSlot := sync.OnceFunc(func() {
		if !limited {
			return
		}
		select {
		case d.slots <- struct{}{}:
			release = d.useSlot()
		case <-time.After(d.slotWait):
			abort(unavailable(busy).CausedBy(proto.ProblemBusy))
		case <-ctx.Done():
		}
	})
	defer func() { release() }()
	view, at := d.look()
	result, err := ask(quota.Adviser{View: view, At: answer.Stamp(at), Library: d.library(ctx, abort, takeSlot),
		Index: &d.subjects, Now: time.Now(), Carried: builtin,
		BuiltIn: d.builtIn,
		Agents:  sync.OnceValue(func() []proto.AgentInfo { return d.knownAgents(ctx) }),
		Stop: func() bool { // every replay asks this, and nothing else does
			takeSlot()
			return ctx.Err() != nil
		}})
	var refused *answer.Refusal
	var aborted *api.Problem
	switch {
	case errors.As(context.Cause(ctx), &aborted):
		return nil, aborted
	case ctx.Err() != nil:
		return nil, unavailable("the request was cancelled before it was answered")
	case errors.As(err, &refused):
		return nil, api.ProblemOfRefusal(refused)
	case err != nil:
		return nil, d.problemOf(err)
	}
	return &body[T]{result}, nil
}

// questionRoute returns the handler of a route that parses its parameters and asks one question.
func questionRoute[In quotaQuery, Question any, Out trust.Document](
	d *adviser, parse func(In) (Question, error), ask func(quota.Adviser, Question, In) (Out, error),
) func(context.Context, In) (*body[Out], error) {
	return func(ctx context.Context, in In) (*body[Out], error) {
		q, err := parse(in)
		if err != nil {
			return nil, err
		}
		out, err := answered(ctx, d, func(a quota.Adviser) (Out, error) {
			document, err := ask(a, q, in)
			document, err = api.PassQuotas(policyOf(ctx), document, err)
			if p, isRefused := errors.AsType[*api.Problem](err); isRefused { // the job's own values may have an answer
				p.SweptVariables = a.ListSweptVariables(in.askedJob())
			}
			return document, err
		})
		if err != nil {
			d.reportMetrics.countUnanswered(in, err)
		}
		return out, err
	}
}
