package coordinatortest

import (
	"context"
	"fmt"
	"sync"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Recordings is a trace store in memory. The program of a cell is one block of
// seq_len MiB, so its boundary is known without any model.
type Recordings struct {
	mu sync.Mutex // guards Reads and Programs
	// Reads counts them, and writes.
	Reads int
	// Fail is asked before each read (n counts from 1).
	Fail func(n int) error
	// Truncated recordings have lost their start.
	Truncated bool
	// Programs are those that were put.
	Programs map[proto.Digest][]byte
}

// countLocked counts a read or a write, and asks Fail.
func (s *Recordings) countLocked() error {
	if s.Reads++; s.Fail == nil {
		return nil
	}
	return s.Fail(s.Reads)
}

// PutProgram keeps a program.
func (s *Recordings) PutProgram(_ context.Context, text []byte) (proto.Digest, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.countLocked(); err != nil {
		return "", err
	}
	if s.Programs == nil {
		s.Programs = make(map[proto.Digest][]byte)
	}
	digest := trace.DigestOf(text)
	s.Programs[digest] = text
	return digest, nil
}

// GetProgram reads a program that was put.
func (s *Recordings) GetProgram(_ context.Context, digest proto.Digest) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.countLocked(); err != nil {
		return nil, err
	}
	if text, ok := s.Programs[digest]; ok {
		return text, nil
	}
	return nil, trace.ErrNotFound
}

// GetTrace reads the recording of a block of so many MiB as the digest says.
func (s *Recordings) GetTrace(_ context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.countLocked(); err != nil {
		return nil, trace.Meta{}, err
	}
	var length int64
	if _, err := fmt.Sscanf(string(digest), "%064x", &length); err != nil {
		return nil, trace.Meta{}, fmt.Errorf("%w: %w", trace.ErrNotFound, err)
	}
	return Block(length << 20), trace.Meta{Truncated: s.Truncated}, nil
}

// Block is the trace of one block in a segment of its own.
func Block(size int64) []allocator.Event {
	return []allocator.Event{
		{Action: allocator.SegmentAlloc, Addr: 1 << 40, Size: size},
		{Action: allocator.Alloc, Addr: 1 << 40, Size: size},
		{Action: allocator.FreeRequested, Addr: 1 << 40, Size: size},
		{Action: allocator.FreeCompleted, Addr: 1 << 40, Size: size},
	}
}
