package predict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// unusableError says why a recording or memory model is of no use, for good. After any other error, the work is tried again.
type unusableError string

func (e unusableError) Error() string { return string(e) }

func isUnusable(err error) bool { return errors.As(err, new(unusableError)) }

// unusable marks an error as one that no retry cures. It returns nil for nil.
func unusable(err error) error {
	if err == nil {
		return nil
	}
	return unusableError(err.Error())
}

// DescribeLastingError words a failed read that another try would not cure, without
// address or key. It is nil for any other.
func DescribeLastingError(err error) error {
	switch {
	case errors.Is(err, trace.ErrNotFound):
		return errors.New("the trace store does not have it")
	case errors.Is(err, trace.ErrCorrupt), errors.Is(err, trace.ErrFormat):
		return errors.New("it is damaged in the trace store")
	case errors.Is(err, ErrTruncated):
		return errors.New("the start of the recording is missing")
	case errors.Is(err, ErrUnreadable):
		return errors.New("this build cannot read its format")
	}
	return nil
}

func isLasting(err error) bool { return DescribeLastingError(err) != nil }

// stopOf returns the function that ends a replay when the context ends.
func stopOf(ctx context.Context) func() bool { return func() bool { return ctx.Err() != nil } }

// readTrace returns a trace as it was recorded.
func (pr *Predictor) readTrace(ctx context.Context, digest proto.Digest) (rec trace.Recording, err error) {
	switch rec.Events, rec.Meta, err = pr.Traces.GetTrace(ctx, digest); {
	case isLasting(err):
		return rec, unusableError(unreadRecording + err.Error())
	case err != nil:
		return rec, fmt.Errorf("read trace %s: %w", digest, err)
	case rec.Meta.Truncated:
		return rec, unusable(ErrTruncated)
	}
	return rec, nil
}

// mostCorrectedEvents bounds the cache of corrected recordings, at about 40 MiB.
const mostCorrectedEvents = 1 << 20

// readUncapped returns the trace of a run without a quota. Correcting one that filled its card takes several searches,
// and both its cell and its memory model need it, so the result is kept for a while.
func (pr *Predictor) readUncapped(ctx context.Context, digest proto.Digest) (trace.Recording, error) {
	rec, err := pr.readTrace(ctx, digest)
	if err != nil {
		return rec, err
	}
	if events, isKnown := pr.corrected.Get(digest); isKnown {
		rec.Events = slices.Clone(events)
		return rec, nil
	}
	recorded := len(rec.Events)
	rec.Events, err = recording.CorrectForFullCard(rec.Events, rec.Meta, stopOf(ctx))
	wasCorrected := err == nil && len(rec.Events) != recorded
	if wasCorrected && len(rec.Events) <= mostCorrectedEvents {
		limit := cache.Limit{Values: mostCorrectedEvents, Weight: mostCorrectedEvents}
		pr.corrected.Put(digest, slices.Clone(rec.Events), len(rec.Events), limit)
	}
	return rec, err
}

func (pr *Predictor) readModel(ctx context.Context, digest proto.Digest) (m memorymodel.Model, err error) {
	family, err := pr.programs.Family(ctx, pr.Traces, digest)
	switch {
	case isLasting(err):
		return m, unusableError("the memory model cannot be read: " + err.Error())
	case err != nil:
		return m, fmt.Errorf("read memory model %s: %w", digest, err)
	}
	return memorymodel.Model{Digest: digest, Family: family}, nil
}

// unreadRecording begins the stored reason why a missing or damaged recording gave no prediction or memory model, so
// the words can never change. Release 0.14.0 also stored it while the trace store's folder was only away.
const unreadRecording = "the recording cannot be read: "

// IsForUnreadRecording reports whether that is why a prediction or a memory model was refused.
func IsForUnreadRecording(refused string) bool { return strings.Contains(refused, unreadRecording) }
