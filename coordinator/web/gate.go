package web

import (
	"context"
	"errors"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// pageMemory is what open runs and their replays may take of the heap together. A coordinator with a small
	// registry then stays within 1 GiB.
	pageMemory = 576 << 20
	// bytesPerEvent is about what an open run keeps.
	bytesPerEvent = 64
	// Runs up to these sizes have a lane of their own, so they never wait for a large one.
	smallEvents = 200_000
	smallFile   = 8 << 20
	// largeWait is how long a large request waits for its lane before it is refused.
	largeWait = 5 * time.Second
	// smallWait is the same for a small one. Small work is slow only on a busy machine, where asking again would not
	// help, so it outlasts one replay of an open run.
	smallWait = 2 * replayWithin
)

var (
	errBusy     = errors.New("this coordinator is busy with other recordings: try again in a few seconds, or run fleetctl trace show FILE on your machine")
	errTooLarge = errors.New("this recording needs more memory than a coordinator allows: fleetctl trace show FILE opens it on your machine")
)

// lanes bounds how many small and how many large things happen at once.
type lanes struct{ small, large chan struct{} }

func newLanes(small, large int) lanes {
	return lanes{make(chan struct{}, small), make(chan struct{}, large)}
}

func (l lanes) enter(ctx context.Context, large bool) (leave func(), err error) {
	lane, patience := l.small, smallWait
	if large {
		lane, patience = l.large, largeWait
	}

	select {
	case lane <- struct{}{}:
		return func() { <-lane }, nil
	case <-time.After(patience):
		return nil, errBusy
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// replay runs work within the page's limits of time and memory. What a replay takes cannot
// be told from its file, so the heap is watched. inUse is the open run that it works on, if any.
func (s *runCache) replay(ctx context.Context, large bool, inUse *run, work func(context.Context) error) error {
	if s.memory == 0 {
		return work(ctx)
	}
	leave, err := s.replays.enter(ctx, large)
	if err != nil {
		return err
	}
	defer leave()
	ctx, abort := context.WithCancelCause(ctx)
	within := replayWithin
	if inUse == nil { // reading and analysing a file is several replays
		within *= 3
	}
	defer time.AfterFunc(within, func() { abort(context.DeadlineExceeded) }).Stop()
	if len(s.replays.small)+len(s.replays.large) == 1 {
		_, events := s.runs.Load().Size()
		s.otherHeap.Store(max(0, readMetric("/gc/heap/live:bytes")-int64(events)*bytesPerEvent))
	}
	limit := s.otherHeap.Load() + s.memory
	if !large {
		limit += s.memory / 8 // a large run beside it is stopped first
	}
	var watcher sync.WaitGroup
	watcher.Go(func() { abort(s.watchHeap(ctx, limit, inUse)) })
	defer watcher.Wait()
	defer abort(nil)
	if err = work(ctx); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	// A reader who leaves a page cancels its requests, and the next page should not have to wait for a collection.
	if large || err != nil && !errors.Is(err, context.Canceled) {
		runtime.GC() // or the heap could grow to twice this work's peak
	}
	return err
}

// watchHeap keeps the heap below a limit until ctx ends: by collecting garbage, then by
// closing other runs. It returns errTooLarge if that is not enough.
func (s *runCache) watchHeap(ctx context.Context, limit int64, inUse *run) error {
	tooFull := func() bool {
		runtime.GC()
		return readMetric("/gc/heap/live:bytes") > limit-s.memory/10
	}
	for tick := time.Tick(10 * time.Millisecond); ; {
		if readMetric("/memory/classes/heap/objects:bytes") > limit && tooFull() {
			if s.closeAllBut(inUse); tooFull() {
				return errTooLarge
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

func readMetric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
