package apiserver

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// BuiltInClient returns a client that answers from the built-in data. All of them in a process share
// one handler, so that no replay is computed twice.
func BuiltInClient() (*api.Client, error) {
	shared, err := builtInClient()
	if err != nil {
		return nil, err
	}
	return api.NewClientOver(shared, carriedBase, api.Token{}), nil
}

var builtInClient = sync.OnceValues(func() (*http.Client, error) {
	view, err := builtin.Open()
	if err != nil {
		return nil, err
	}
	return serveCarried(view, noTraces{})
})

// noTraces is an empty trace store: the built-in memory models are not stored ones.
type noTraces struct{}

func (noTraces) GetProgram(context.Context, proto.Digest) ([]byte, error) {
	return nil, trace.ErrNotFound
}

func (noTraces) Open(context.Context, proto.Digest) (io.ReadCloser, proto.Bytes, error) {
	return io.NopCloser(&bytes.Reader{}), 0, trace.ErrNotFound
}

func (noTraces) GetTrace(context.Context, proto.Digest) ([]allocator.Event, trace.Meta, error) {
	return nil, trace.Meta{}, trace.ErrNotFound
}

func (noTraces) Describe(context.Context, proto.Digest) (proto.TraceRef, trace.Meta, error) {
	return proto.TraceRef{}, trace.Meta{}, trace.ErrNotFound
}
