package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/measured"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// noServer asks no fleet, where a server is named.
const noServer = "none"

// carriedChunk is the chunk size of which the program carries numbers, beside none.
const carriedChunk = 64

// home is where a fleet of this machine answers; see client.
const home = "127.0.0.1:7400"

// quotaClient asks the fleet that is named, or that of this machine. Where none is
// named and none runs here, what the program carries answers. A fleet that is named
// and cannot be reached stays an error.
func (a *app) quotaClient(ctx context.Context) (*api.Client, error) {
	named := cmp.Or(a.server, os.Getenv("OOMFLEET_SERVER"))
	if named != noServer && (named != "" || !nobodyAt(ctx, home)) {
		return a.client()
	}
	return carriedClient()
}

// carriedClient asks what the program carries.
func carriedClient() (*api.Client, error) {
	view, err := measured.Open(sim.ProgramText())
	if err != nil {
		return nil, err
	}
	return api.NewCarriedClient(view, carriedPrograms{})
}

// nobodyAt is whether an address of this machine refuses connections.
func nobodyAt(ctx context.Context, address string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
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
