package predict

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// maxFamilies is how many programs of families are kept decoded: a few
	// matrices' worth, some MiB each.
	maxFamilies = 32
	// maxRecordings is how many compiled recordings are kept, and maxEvents how many
	// events they may have together, 70 bytes each: the largest that there may be is
	// twice that alone.
	maxRecordings = 16
	maxEvents     = 4 << 20
)

var (
	// ErrUnreadable is returned for what is stored in a form that this build does not
	// read.
	ErrUnreadable = errors.New("unreadable memory model")
	// ErrTruncated is returned for a recording whose start was lost.
	ErrTruncated = errors.New("the start of the recording was lost")
)

// ProgramReader reads stored programs; see trace.Store.GetProgram.
type ProgramReader interface {
	GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error)
}

// TraceReader reads recordings; see trace.Store.GetTrace.
type TraceReader interface {
	GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error)
}

// Programs is the cache of decoded programs: of families, and those that single
// recordings show. Content never changes under its digest. The zero value is
// ready and safe for concurrent use; two that ask for the same at once may both
// read it.
type Programs struct {
	families   cache.Cache[proto.Digest, *allocator.Family]
	recordings cache.Cache[proto.Digest, *allocator.Program]
	// Answers are what these programs have said.
	Answers replay.Answers
}

// Family is a stored program. It fails with ErrUnreadable, and as the reader does.
func (p *Programs) Family(ctx context.Context, from ProgramReader, digest proto.Digest) (*allocator.Family, error) {
	return p.families.Load(digest, cache.Limit{Values: maxFamilies}, func() (*allocator.Family, int, error) {
		text, err := from.GetProgram(ctx, digest)
		if err != nil {
			return nil, 0, err
		}
		f := &allocator.Family{}
		if err := json.Unmarshal(text, f); err != nil {
			return nil, 0, fmt.Errorf("%w %s: %w", ErrUnreadable, digest, err)
		}
		return f, 0, nil
	})
}

// Recording is the program that a recording shows. It fails with ErrTruncated and
// ErrUnreadable, and as the reader does.
func (p *Programs) Recording(ctx context.Context, from TraceReader, digest proto.Digest) (*allocator.Program, error) {
	return p.recordings.Load(digest, cache.Limit{Values: maxRecordings, Weight: maxEvents}, func() (*allocator.Program, int, error) {
		events, meta, err := from.GetTrace(ctx, digest)
		if err != nil {
			return nil, 0, err
		}
		if meta.Truncated {
			return nil, 0, ErrTruncated
		}
		events, err = recording.CorrectForFullCard(events, meta, stopOf(ctx))
		if err != nil {
			return nil, 0, err
		}
		program, err := allocator.Compile(events)
		if err != nil {
			return nil, 0, fmt.Errorf("%w %s: %w", ErrUnreadable, digest, err)
		}
		return program, len(events), nil
	})
}
