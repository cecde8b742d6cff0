package predict

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// compare holds a recording against what a program says of its cell, and returns
// the doubt where they differ, else nil. A program that says nothing of the cell,
// or that is not the family's any more, is left alone. reordered: a cell that was
// missed frees the same blocks in another order, which is its own doing.
func (pr *Predictor) compare(ctx context.Context, r plan.Replay, events []allocator.Event) (doubt *registry.SetProgram, reordered bool, err error) {
	m, err := pr.readModel(ctx, r.Check)
	if isUnusable(err) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	if !m.Family.Leaps().IsZero() { // it lacks workspaces that every recording has
		return nil, false, nil
	}
	said, err := m.Trace(memorymodel.SizeOf(r.Cell))
	if err != nil {
		return nil, false, nil // outside its domain
	}
	why := difference(said, events)
	if d, _ := m.Family.Domain(r.Cell.SeqLen, r.Cell.Batch, r.Cell.ChunkSize); d.Estimated && why != "" {
		why = findShortfall(ctx, m.Family, r, events)
	}
	if why == "" {
		return nil, false, ctx.Err()
	}
	if r.Missed && slices.Equal(allocated(said), allocated(events)) {
		return nil, true, nil
	}
	key := registry.FamilyOf(r.Key.Origin, r.Cell)
	p := pr.Registry.View().Programs[key]
	if p == nil || p.Digest != r.Check || p.Stale != "" {
		return nil, false, nil
	}
	stale := fmt.Sprintf("the recording of %s contradicts the memory model: %s", r.Cell, why)
	return &registry.SetProgram{Family: key, Inputs: p.Inputs, Program: p.Digest, Domains: p.Domains, Tested: p.Tested, Stale: stale}, false, nil
}

// raise commits a doubt.
func (pr *Predictor) raise(ctx context.Context, doubt *registry.SetProgram) error {
	if _, err := pr.Registry.Propose(ctx, registry.Command{SetProgram: doubt}); err != nil {
		return fmt.Errorf("mark memory model %s as stale: %w", doubt.Program, err)
	}
	pr.Log.Warn("memory model is stale, so its cells will be recorded", "family", doubt.Family.Family, "origin", doubt.Family.Origin, "why", doubt.Stale)
	return nil
}

// request is what a program asks of the allocator: a block of this size, or the
// release of the block that it asked for as its n-th.
type request struct {
	free bool
	n    int64
}

// difference says where two runs ask for other things; empty when they do not.
// Where blocks lie and what the allocator does for itself is no part of it.
func difference(said, seen []allocator.Event) string {
	a, b := requests(said), requests(seen)
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("at request %d it %s, but the model predicts that it %s", i, b[i], a[i])
		}
	}
	if len(a) != len(b) {
		return fmt.Sprintf("it makes %d requests, but the model predicts %d", len(b), len(a))
	}
	return ""
}

// String says the request in words.
func (r request) String() string {
	if r.free {
		return fmt.Sprintf("frees block %d", r.n)
	}
	return fmt.Sprintf("allocates %d bytes", r.n)
}

func requests(events []allocator.Event) []request {
	var out []request
	blocks := make(map[uint64]int64)
	next := int64(0)
	for _, e := range events {
		switch e.Action {
		case allocator.Alloc:
			blocks[e.Addr] = next
			next++
			out = append(out, request{n: e.Size})
		case allocator.FreeRequested:
			out = append(out, request{free: true, n: blocks[e.Addr]})
		}
	}
	return out
}

// allocated are the allocations alone.
func allocated(events []allocator.Event) []request {
	return slices.DeleteFunc(requests(events), func(r request) bool { return r.free })
}
