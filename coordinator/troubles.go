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

func allParts() []Part { return []Part{PartQueue, PartTraces, PartPrograms} }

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
