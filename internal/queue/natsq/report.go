package natsq

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// reportsInHand is how many reports the leader may hold unacked. More than one
// lets it commit several at once; few enough that a new leader, which gets them
// when their short lease is up, gets all that matters soon.
const reportsInHand = 64

// Report implements queue.Queue. The subject says who reports, pool and agent:
// the server's permissions hold to it, and Result compares.
func (q *Queue) Report(ctx context.Context, r proto.Result) error {
	op, subject := "report result of task "+string(r.Task), resultSubject(r)
	return q.call(ctx, op, func(ctx context.Context) error {
		if err := cmp.Or(checkToken("task id", string(r.Task)), checkToken("agent id", string(r.Agent))); err != nil {
			return err
		}
		data, err := q.marshal("result of task "+string(r.Task), r)
		if err != nil {
			return err
		}
		return q.publishMending(ctx, &nats.Msg{Subject: subject, Data: data}, q.ensure,
			jetstream.WithMsgID(q.reportID(r, data)), jetstream.WithExpectStream(ResultsStream))
	}, subject)
}

func resultSubject(r proto.Result) string {
	return resultPrefix + string(r.Stack.Pool(r.Origin)) + "." + string(r.Agent)
}

// reportID tells one report from another. The content is in it: the server drops
// what has a known id, whoever sent it first, and all but the content can be
// guessed by another agent that wants a result to be dropped.
//
// So is the time at which the task was published. The leader publishes a task again when it lacks
// the result, as after a restore, and then needs the new run's even if it equals the old one.
func (q *Queue) reportID(r proto.Result, data []byte) string {
	sum := sha256.Sum256(data)
	id := fmt.Sprintf("%s.%d.%s.%x", r.Task, r.Fence, r.Agent, sum[:16])
	if task := q.lastTask.Load(); task != nil && task.id == r.Task {
		id += fmt.Sprintf(".%d", task.stored.UnixNano())
	}
	return id
}

func (q *Queue) resultSource() source {
	return source{stream: ResultsStream, durable: "intake", filter: resultPrefix + ">", lease: q.cfg.ReportLease, maxAckPending: reportsInHand}
}

// NextReport implements queue.Queue.
func (q *Queue) NextReport(ctx context.Context) (queue.Report, error) {
	for {
		msg, _, err := q.pull(ctx, q.resultSource())
		if err != nil {
			return nil, fmt.Errorf("next report: %w", err)
		}
		r := &report{q: q, msg: msg}
		if msg.Subject() != canaryReport {
			return r, nil
		}
		if err := r.Ack(ctx); err != nil {
			return nil, err
		}
	}
}

// report implements queue.Report.
type report struct {
	q   *Queue
	msg jetstream.Msg
}

func (r *report) Result() (proto.Result, error) {
	var res proto.Result
	if err := json.Unmarshal(r.msg.Data(), &res); err != nil {
		return proto.Result{}, fmt.Errorf("decode result: %w", err)
	}
	if err := checkSender(r.msg.Subject(), res); err != nil {
		return proto.Result{}, err
	}
	return res, nil
}

// checkSender holds what a result says of its sender to the subject it came
// under, which the server let the sender's credential publish to.
func checkSender(subject string, r proto.Result) error {
	pool, agent, named := strings.Cut(strings.TrimPrefix(subject, resultPrefix), ".")
	if pool == string(r.Stack.Pool(r.Origin)) && named && agent == string(r.Agent) {
		return nil
	}
	return fmt.Errorf("%w: the result of task %.80q names agent %.80q of pool %.80s and came from %.80q of pool %.80s",
		queue.ErrForeign, r.Task, r.Agent, r.Stack.Pool(r.Origin), agent, pool)
}

func (r *report) Ack(ctx context.Context) error {
	return r.q.tell(ctx, "ack report", r.msg, wordAck)
}
