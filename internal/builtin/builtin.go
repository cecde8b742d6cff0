// Package builtin answers quota questions from the measurements that are compiled
// into fleetctl. It contacts no fleet. Start reading at Client.
package builtin

import (
	"bytes"
	"context"
	"io"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/measured"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// ChunkSize is the chunk size of which the program carries numbers, beside none.
const ChunkSize = 64

// Client asks what the program carries.
func Client() (*api.Client, error) {
	view, err := measured.Open(sim.ProgramText())
	if err != nil {
		return nil, err
	}
	return api.NewCarriedClient(view, carriedPrograms{})
}

// carriedPrograms is a trace store that holds the program's own allocation programs.
type carriedPrograms struct{}

func (carriedPrograms) GetProgram(_ context.Context, digest proto.Digest) ([]byte, error) {
	if text := sim.ProgramText(); trace.DigestOf(text) == digest {
		return text, nil
	}
	return nil, trace.ErrNotFound
}

func (carriedPrograms) Open(context.Context, proto.Digest) (io.ReadCloser, proto.Bytes, error) {
	return io.NopCloser(&bytes.Reader{}), 0, trace.ErrNotFound
}

func (carriedPrograms) GetTrace(context.Context, proto.Digest) ([]allocator.Event, trace.Meta, error) {
	return nil, trace.Meta{}, trace.ErrNotFound
}
