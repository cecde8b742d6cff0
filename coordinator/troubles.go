package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Part is what of the fleet a Trouble is about.
type Part string

const (
	// PartQueue takes tasks, and what agents report.
	PartQueue Part = "queue"
	// PartTraces is the trace store, as recordings and programs are read from it.
	PartTraces Part = "traces"
	// PartPrograms is the trace store, as programs are stored in it.
	PartPrograms Part = "programs"
)

func allParts() []Part { return []Part{PartQueue, PartTraces, PartPrograms} }

// Trouble is a part of the fleet that refuses what the leader asks of it, or does
// not answer, so that sweeps stand still. It ends with the next success, with the
// term, and when nothing waits for that part any more. The audit always waits for the
// queue's answer, so a silent queue is a trouble of an idle fleet too.
type Trouble struct {
	Part Part `json:"part" doc:"queue (NATS), traces (reading the trace store) or programs (writing memory models to it)"`
	// Since is when it failed first, Last when it did so again, by the leader's
	// clock.
	Since time.Time `json:"since"`
	Last  time.Time `json:"last"`
	// Message is what it said last.
	Message string `json:"message"`
	// Silent is whether the queue gave no answer, rather than a refusal.
	Silent bool `json:"silent,omitempty" doc:"true if NATS did not respond, false if it returned an error"`
	// Code is empty if the cause is not known.
	Code TroubleCode `json:"code,omitempty" doc:"no_leader or out_of_storage, if NATS has said so"`
	// Failure is the code of Message.
	Failure proto.Failure `json:"failure,omitempty"`
}

// TroubleCode is a cause that the queue has named.
type TroubleCode string

// The codes of troubles with the queue.
const (
	// TroubleNoLeader means that NATS answers, but has no leader for a stream.
	TroubleNoLeader TroubleCode = "no_leader"
	// TroubleOutOfStorage means that NATS says that its disk is full, or that a limit on storage is reached.
	TroubleOutOfStorage TroubleCode = "out_of_storage"
)

func codeOfTrouble(err error) TroubleCode {
	switch {
	case errors.Is(err, queue.ErrNoLeader):
		return TroubleNoLeader
	case errors.Is(err, queue.ErrOutOfStorage):
		return TroubleOutOfStorage
	}
	return ""
}

// troubleLimit bounds what a part may say of itself.
const troubleLimit = 400

// troubles are those of this term.
type troubles struct {
	now func() time.Time

	mu sync.Mutex // guards at
	at map[Part]Trouble
}

// note takes what came of asking a part for something. What ended with ctx says
// nothing about it.
func (t *troubles) note(ctx context.Context, p Part, err error) {
	switch {
	case err == nil:
		t.over(p)
		return
	case ctx.Err() != nil:
		return
	}
	text := prose.Cut(err.Error(), troubleLimit)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at[p] = Trouble{Part: p, Since: cmp.Or(t.at[p].Since, t.now()), Last: t.now(), Message: text,
		Silent: errors.Is(err, queue.ErrNoAnswer), Code: codeOfTrouble(err), Failure: failure.Of(err)}
}

// over ends the troubles with some parts.
func (t *troubles) over(of ...Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range of {
		delete(t.at, p)
	}
}

// list is in the order of allParts.
func (t *troubles) list() (out []Trouble) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range allParts() {
		if trouble, ok := t.at[p]; ok {
			out = append(out, trouble)
		}
	}
	return out
}

// Troubles are those that this node has while it leads; none for none.
func (c *Coordinator) Troubles() []Trouble { return c.troubles.list() }

// gauge shows for each part whether it has a trouble.
func (t *troubles) gauge() prometheus.Collector {
	desc := metric.Desc("part_refuses", "1 while sweeps wait because the leader cannot use a service, by part; fleetctl matrix status says why.", "part")
	return metric.Gauges(func(set metric.Setter) {
		now := t.list()
		for _, p := range allParts() {
			set(desc, metric.Flag(slices.ContainsFunc(now, func(trouble Trouble) bool { return trouble.Part == p })), string(p))
		}
	}, desc)
}

// watchedQueue notes whether tasks could be published and audited.
type watchedQueue struct {
	Queue
	troubles *troubles
}

// Publish adds tasks. A queue that holds as many as it may, or a task that no
// queue takes, is no trouble with the queue.
func (q watchedQueue) Publish(ctx context.Context, tasks []proto.Task) (int, error) {
	n, err := q.Queue.Publish(ctx, tasks)
	q.note(ctx, err)
	return n, err
}

// Waiting lists the tasks in the queue.
func (q watchedQueue) Waiting(ctx context.Context) (map[proto.TaskID]bool, error) {
	ids, err := q.Queue.Waiting(ctx)
	return ids, q.failed(ctx, err)
}

// ReportsPending counts the reports that were not taken yet.
func (q watchedQueue) ReportsPending(ctx context.Context) (int, error) {
	n, err := q.Queue.ReportsPending(ctx)
	return n, q.failed(ctx, err)
}

// Remove takes tasks out of the queue.
func (q watchedQueue) Remove(ctx context.Context, pool proto.Pool, ids []proto.TaskID) error {
	return q.failed(ctx, q.Queue.Remove(ctx, pool, ids))
}

// failed notes a failure and returns it. A success ends no trouble: a queue that
// can be read may still take nothing, which Probe and Publish find out.
func (q watchedQueue) failed(ctx context.Context, err error) error {
	if err != nil {
		q.troubles.note(ctx, PartQueue, err)
	}
	return err
}

// Probe finds out whether the queue takes anything while nothing is published:
// with all tasks handed out, what agents report is all that it refuses. Where no
// task is open there is nothing that could be refused.
func (q watchedQueue) Probe(ctx context.Context, waiting bool) {
	var err error
	if waiting {
		err = q.Room(ctx)
	}
	q.note(ctx, err)
}

func (q watchedQueue) note(ctx context.Context, err error) {
	if err == nil {
		err = q.Unserved()
	}
	if errors.Is(err, queue.ErrFull) || errors.Is(err, queue.ErrTooLarge) {
		q.troubles.over(PartQueue)
	} else {
		q.troubles.note(ctx, PartQueue, err)
	}
}

// watchedTraces notes whether the trace store could be used.
type watchedTraces struct {
	Traces
	troubles *troubles
}

// read notes what came of reading. An object that is not there or not whole is no
// trouble with the store.
func (s watchedTraces) read(ctx context.Context, err error) {
	if errors.Is(err, trace.ErrNotFound) || errors.Is(err, trace.ErrCorrupt) || errors.Is(err, trace.ErrFormat) {
		err = nil
	}
	s.troubles.note(ctx, PartTraces, err)
}

// GetTrace reads a recording.
func (s watchedTraces) GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	events, meta, err := s.Traces.GetTrace(ctx, digest)
	s.read(ctx, err)
	return events, meta, err
}

// GetProgram reads a program.
func (s watchedTraces) GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error) {
	text, err := s.Traces.GetProgram(ctx, digest)
	s.read(ctx, err)
	return text, err
}

// PutProgram stores a program.
func (s watchedTraces) PutProgram(ctx context.Context, text []byte) (proto.Digest, error) {
	digest, err := s.Traces.PutProgram(ctx, text)
	s.troubles.note(ctx, PartPrograms, err)
	return digest, err
}
