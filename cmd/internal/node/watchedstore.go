package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// watchedStore is a trace store whose reads end once its watch finds it silent. A question then fails within
// seconds, and its client asks the next coordinator. A read from a store that is only slow goes on.
type watchedStore struct {
	*trace.Store
	watch *storeWatch
}

// GetTrace reads a recording.
func (s watchedStore) GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	var events []allocator.Event
	var meta trace.Meta
	err := s.unlessSilent(ctx, func(ctx context.Context) (err error) {
		events, meta, err = s.Store.GetTrace(ctx, digest)
		return err
	})
	return events, meta, err
}

// GetProgram reads a memory model.
func (s watchedStore) GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error) {
	var text []byte
	err := s.unlessSilent(ctx, func(ctx context.Context) (err error) {
		text, err = s.Store.GetProgram(ctx, digest)
		return err
	})
	return text, err
}

func (s watchedStore) unlessSilent(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { cancel(s.awaitSilence(ctx)) })
	err := s.readUnlessAway(ctx, read)
	cancel(nil)
	watcher.Wait()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errStoreSilent) {
		return fmt.Errorf("read the trace store: %w", cause)
	}
	return err
}

// readUnlessAway takes an object for missing only if the store can be listed, and then still lacks it. A proxy in front
// of an S3 service that is down may answer every request with 404, and a folder may be back a moment later.
func (s watchedStore) readUnlessAway(ctx context.Context, read func(context.Context) error) error {
	if err := read(ctx); !errors.Is(err, trace.ErrNotFound) {
		return err
	}
	if _, err := s.Fleets(ctx); err != nil {
		return fmt.Errorf("%w: an object seems to be missing, and then: %s", trace.ErrRefused, err.Error())
	}
	return read(ctx)
}

// awaitSilence returns errStoreSilent once the watch finds the store silent, or nil when ctx ends.
func (s watchedStore) awaitSilence(ctx context.Context) error {
	for tick := time.Tick(slowAfter); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		if state := s.watch.state(); state.isSilent {
			return errStoreSilent
		}
	}
}
