package recording

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// findWorkspaceRoom returns how much more the job needs if each small workspace that a dry run guessed takes the most
// that it can, at the moment when it is used. That is the whole bound if the recording does not show those moments.
func (r *Run) findWorkspaceRoom(stop func() bool) (proto.Bytes, error) {
	bound := r.hints.SmallWorkspaces
	if bound == 0 || r.gaps.mismatches > 0 {
		return bound, nil
	}
	enlarged := enlargeWorkspaces(r.events, r.hints.WorkspaceSizes, int64(bound))
	if enlarged == nil {
		return bound, nil
	}
	room, err := r.findIncrease(enlarged, false, stop)
	if err == nil && r.hints.OptionalWorkspaces { // without cuDNN's workspaces, the job may peak at another moment
		var slowRoom proto.Bytes
		slowRoom, err = r.findIncrease(enlarged, true, stop)
		room = max(room, slowRoom)
	}
	return min(room, bound), err // a tensor that happens to have a workspace's size is enlarged too
}

// enlargeWorkspaces returns the events with the bound in place of these sizes; nil if a size is never allocated.
func enlargeWorkspaces(events []allocator.Event, sizes []int64, bound int64) []allocator.Event {
	missing := slices.Clone(sizes)
	enlarged := slices.Clone(events)
	for i, e := range events {
		if e.Action == allocator.Alloc && slices.Contains(sizes, e.Size) {
			enlarged[i].Size = max(e.Size, bound)
			missing = slices.DeleteFunc(missing, func(size int64) bool { return size == e.Size })
		}
	}
	if len(sizes) == 0 || len(missing) > 0 {
		return nil
	}
	return enlarged
}

// findIncrease returns how far the boundary of these events lies above that of the recorded ones.
func (r *Run) findIncrease(events []allocator.Event, canSkipWorkspaces bool, stop func() bool) (proto.Bytes, error) {
	recorded, err := r.findBoundaryOf(r.events, canSkipWorkspaces, stop)
	if err != nil {
		return 0, err
	}
	boundary, err := r.findBoundaryOf(events, canSkipWorkspaces, stop)
	return max(0, boundary-recorded), err
}

// findBoundaryOf replays events in place of the run's program. canSkipWorkspaces is about those of cuDNN.
func (r *Run) findBoundaryOf(events []allocator.Event, canSkipWorkspaces bool, stop func() bool) (proto.Bytes, error) {
	program, err := allocator.Compile(events)
	if err != nil {
		return 0, err
	}
	other := *r
	// This also spares changed events the self-check, which they would fail.
	other.program = program.WithOptionalWorkspaces(func(size int64) bool {
		return canSkipWorkspaces && isOptionalWorkspace(size)
	})
	found, _, err := other.Sweep(stop)
	return found.Boundary.Boundary, err
}
