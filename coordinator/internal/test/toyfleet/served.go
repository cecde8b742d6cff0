package toyfleet

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Served is a rig as package api needs it: as registry, coordinator, trace store and list of agents.
type Served struct {
	*coordinatortest.Replica
	*CardMemory
	*coordinator.Coordinator
	fleet *Rig
	// age is how long the coordinator has not heard from a leader.
	age time.Duration
}

// Serve returns the present leader for an API.
func (r *Rig) Serve() Served {
	return Served{Replica: r.Replica, CardMemory: r.Memory, Coordinator: r.Leader, fleet: r}
}

func (Served) LeaderID() string { return "" }

func (Served) Consistent(context.Context) error { return nil }

func (f Served) Standing() (time.Duration, bool) { return f.age, f.age == 0 }

func (f Served) Agents(ctx context.Context) ([]proto.AgentInfo, error) {
	return f.fleet.Agents(ctx)
}

func (f Served) SignedOff() []proto.AgentInfo { return f.fleet.SignedOff() }

func (Served) Warnings(context.Context) []string { return nil }

func (Served) CanAnswer() bool { return true }

func (Served) Hashes(_ context.Context, v registry.View) (hash, content string) { return v.Hashes() }

func (Served) Describe(context.Context, proto.Digest) (proto.TraceRef, trace.Meta, error) {
	return proto.TraceRef{}, trace.Meta{}, trace.ErrNotFound
}

func (Served) Open(context.Context, proto.Digest) (io.ReadCloser, proto.Bytes, error) {
	return nil, 0, trace.ErrNotFound
}

func (Served) Restore(context.Context, io.Reader, bool) (registry.Restored, error) {
	return registry.Restored{}, errors.ErrUnsupported
}
