package toyfleet

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// CardMemory keeps the simulated card's runs, and is the trace store. Rigs can share one.
type CardMemory struct {
	coordinatortest.Recordings
	trials map[string]sim.Trial
	Events map[proto.Digest][]allocator.Event
}

func NewCardMemory() *CardMemory {
	return &CardMemory{trials: map[string]sim.Trial{}, Events: map[proto.Digest][]allocator.Event{}}
}

func (m *CardMemory) GetTrace(_ context.Context, d proto.Digest) ([]allocator.Event, trace.Meta, error) {
	events, isStored := m.Events[d]
	if !isStored {
		return nil, trace.Meta{}, trace.ErrNotFound
	}
	return events, trace.Meta{}, nil
}

// Objects lists the traces and the programs, all of them old enough to be deleted.
func (m *CardMemory) Objects(context.Context) iter.Seq2[trace.StoredObject, error] {
	digests := slices.AppendSeq(slices.Collect(maps.Keys(m.Events)), maps.Keys(m.Programs))
	slices.Sort(digests)
	return func(yield func(trace.StoredObject, error) bool) {
		for _, digest := range digests {
			if !yield(trace.StoredObject{Digest: digest, Modified: time.Unix(1, 0)}, nil) {
				return
			}
		}
	}
}

// listedStore is the trace store as a rig's coordinator heals and cleans it.
type listedStore struct {
	coordinatortest.UnsharedStore
	rig *Rig
}

func (s listedStore) Objects(ctx context.Context) iter.Seq2[trace.StoredObject, error] {
	if s.rig.isStoreLost {
		return NewCardMemory().Objects(ctx)
	}
	return s.rig.Memory.Objects(ctx)
}

func (s listedStore) Remove(_ context.Context, object trace.StoredObject) error {
	delete(s.rig.Memory.Events, object.Digest)
	delete(s.rig.Memory.Programs, object.Digest)
	return nil
}

// HealLostStore heals a trace store that seems to have lost all its objects.
func (r *Rig) HealLostStore() {
	r.T.Helper()
	r.isStoreLost = true
	_, err := r.Leader.Heal(r.T.Context(), false)
	r.isStoreLost = false
	r.Must(err)
}
