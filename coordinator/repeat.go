package coordinator

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
)

// RepeatRequest asks for more recordings of settled cells.
type RepeatRequest struct {
	// Of is the sweep that the comparison was about. Cells may be of any sweep
	// of its origin: those that it was compared with are repeated too.
	Of    proto.MatrixID
	Cells []proto.CellID
	// Repeats is how many recordings more each cell gets, 1 to 20.
	Repeats int
	// Request is a key that the client makes up for this one request; empty for
	// none. The same again counts once.
	Request string
}

// Repeat commits a sweep that records settled cells again, without touching
// their results; the same request is one sweep. It fails with ErrUnknownSweep, a RefusedError, and as
// Registry.Propose does; only the leader can do it.
func (c *Coordinator) Repeat(ctx context.Context, r RepeatRequest) (SubmitReply, error) {
	view := c.registry.View()
	of := view.Sweeps[r.Of]
	switch {
	case of == nil:
		return SubmitReply{}, fmt.Errorf("repeat cells of %q: %w", r.Of, ErrUnknownSweep)
	case r.Repeats < 1 || r.Repeats > matrix.MaxRepeats:
		return SubmitReply{}, &RefusedError{Why: fmt.Sprintf("a cell can be repeated 1 to %d times, not %d", matrix.MaxRepeats, r.Repeats)}
	}
	if made := view.Requested(r.Request); made != nil {
		if t := rollout.Trigger(made); t == nil || t.Kind != proto.TriggerRepeat || t.Of != r.Of || t.Repeats != r.Repeats || made.Origin != of.Origin || !sameCells(made.Cells, r.Cells) {
			return SubmitReply{}, otherRequest(made)
		}
		return c.made(made)
	}
	add, err := rollout.Repeat(view, of, r.Cells, r.Repeats)
	if err != nil {
		return SubmitReply{}, &RefusedError{Why: err.Error()}
	}
	add.ID, add.Request = r.Of+"-repeat", r.Request
	reply, err := c.add(ctx, *add, true)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("repeat cells of %s: %w", r.Of, err)
	}
	c.log.Info("cells are recorded again", "sweep", reply.Matrix.ID, "of", r.Of, "cells", len(add.Cells), "repeats", r.Repeats)
	return reply, nil
}

// sameCells compares two lists in whatever order and however often they name a cell.
func sameCells(a, b []proto.CellID) bool {
	unique := func(ids []proto.CellID) []proto.CellID { return slices.Compact(slices.Sorted(slices.Values(ids))) }
	return slices.Equal(unique(a), unique(b))
}
