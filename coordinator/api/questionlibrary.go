package api

import (
	"context"
	"errors"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Predictor has decoded programs. Sweeps that have this method share theirs with
// whoever asks questions.
type Predictor interface {
	Programs() *predict.Programs
}

// programsOf are those that the coordinator's replays have, or an empty cache.
func programsOf(sweeps Sweeps) *predict.Programs {
	if p, ok := sweeps.(Predictor); ok {
		return p.Programs()
	}
	return &predict.Programs{}
}

// library reads stored programs and recordings for one question. Its first read
// waits for a slot, which release gives back.
func (d *adviser) library(ctx context.Context) (library quota.Library, release func()) {
	held := false
	wait := func() error {
		if !held {
			select {
			case d.slots <- struct{}{}:
				held = true
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
	library.Answers = &d.programs.Answers
	library.Family = func(digest proto.Digest) (*allocator.Family, error) {
		if err := wait(); err != nil {
			return nil, err
		}
		f, err := d.programs.Family(ctx, d.Traces, digest)
		return f, outward(err)
	}
	library.Recording = func(digest proto.Digest) (*allocator.Program, error) {
		if err := wait(); err != nil {
			return nil, err
		}
		p, err := d.programs.Recording(ctx, d.Traces, digest)
		return p, outward(err)
	}
	return library, func() {
		if held {
			<-d.slots
		}
	}
}

// outward is what an answer may say of a failed read: no address and no key.
func outward(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, trace.ErrNotFound):
		return errors.New("the trace store does not have it")
	case errors.Is(err, trace.ErrCorrupt), errors.Is(err, trace.ErrFormat):
		return errors.New("it is damaged in the trace store")
	case errors.Is(err, predict.ErrTruncated):
		return errors.New("its start was lost")
	case errors.Is(err, predict.ErrUnreadable):
		return errors.New("it is of a form that this build does not read")
	}
	return errors.New("the trace store does not answer")
}
