package outage

import (
	"context"
	"errors"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Queue is the part of the work queue that a coordinator uses; see queue.Queue
// for how each method fails.
type Queue interface {
	Publish(ctx context.Context, tasks []proto.Task) (n int, err error)
	Waiting(ctx context.Context) (map[proto.TaskID]bool, error)
	Remove(ctx context.Context, pool proto.Pool, ids []proto.TaskID) error
	NextReport(ctx context.Context) (queue.Report, error)
	ReportsPending(ctx context.Context) (int, error)
	Agents(ctx context.Context) ([]proto.AgentInfo, error)
	SignedOff() []proto.AgentInfo
	Room(ctx context.Context) error
	Unserved() error
	Tell(ctx context.Context, pool proto.Pool, c proto.Control) error
}

// WatchQueue returns a queue whose failures are noted.
func (t *Troubles) WatchQueue(q Queue) WatchedQueue { return WatchedQueue{q, t} }

// WatchedQueue notes whether tasks could be published and audited.
type WatchedQueue struct {
	Queue
	troubles *Troubles
}

// Publish adds tasks. A queue that holds as many as it may, or a task that no
// queue takes, is no trouble with the queue.
func (q WatchedQueue) Publish(ctx context.Context, tasks []proto.Task) (int, error) {
	n, err := q.Queue.Publish(ctx, tasks)
	q.note(ctx, err)
	return n, err
}

// Waiting lists the tasks in the queue.
func (q WatchedQueue) Waiting(ctx context.Context) (map[proto.TaskID]bool, error) {
	ids, err := q.Queue.Waiting(ctx)
	return ids, q.failed(ctx, err)
}

// ReportsPending counts the reports that were not taken yet.
func (q WatchedQueue) ReportsPending(ctx context.Context) (int, error) {
	n, err := q.Queue.ReportsPending(ctx)
	return n, q.failed(ctx, err)
}

// Remove takes tasks out of the queue.
func (q WatchedQueue) Remove(ctx context.Context, pool proto.Pool, ids []proto.TaskID) error {
	return q.failed(ctx, q.Queue.Remove(ctx, pool, ids))
}

// failed notes a failure and returns it. A success ends no trouble: a queue that
// can be read may still take nothing, which Probe and Publish find out.
func (q WatchedQueue) failed(ctx context.Context, err error) error {
	if err != nil {
		q.troubles.note(ctx, apitypes.PartQueue, err)
	}
	return err
}

// Probe finds out whether the queue takes anything while nothing is published:
// with all tasks handed out, what agents report is all that it refuses. Where no
// task is open there is nothing that could be refused.
func (q WatchedQueue) Probe(ctx context.Context, waiting bool) {
	var err error
	if waiting {
		err = q.Room(ctx)
	}
	q.note(ctx, err)
}

func (q WatchedQueue) note(ctx context.Context, err error) {
	if err == nil {
		err = q.Unserved()
	}
	if errors.Is(err, queue.ErrFull) || errors.Is(err, queue.ErrTooLarge) {
		q.troubles.End(apitypes.PartQueue)
	} else {
		q.troubles.note(ctx, apitypes.PartQueue, err)
	}
}

// WatchTraces returns a trace store whose failures are noted.
func (t *Troubles) WatchTraces(traces predict.Traces) predict.Traces { return watchedTraces{traces, t} }

// watchedTraces notes whether the trace store could be used.
type watchedTraces struct {
	predict.Traces
	troubles *Troubles
}

// read notes what came of reading. An object that is not there or not whole is no
// trouble with the store.
func (s watchedTraces) read(ctx context.Context, err error) {
	if errors.Is(err, trace.ErrNotFound) || errors.Is(err, trace.ErrCorrupt) || errors.Is(err, trace.ErrFormat) {
		err = nil
	}
	s.troubles.note(ctx, apitypes.PartTraces, err)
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
	s.troubles.note(ctx, apitypes.PartPrograms, err)
	return digest, err
}
