// Package replay exists only for released names. It publishes the step from a program's allocations to a boundary,
// which internal/advice/replay implements and documents.
package replay

import (
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// A question to a program, and the cache of answers with its keys.
type (
	Question  = replay.Question
	Shortcuts = replay.Shortcuts
	Answers   = replay.Answers
	Key       = replay.Key
	Source    = replay.Source
)

// Boundary converts the result of a sweep over quotas.
func Boundary(r allocator.SweepResult) proto.Boundary { return replay.Boundary(r) }

// Predict replays a program under all quotas. It fails only with allocator.ErrStopped, once stop returns true.
func Predict(program *allocator.Program, q Question, stop func() bool) (proto.Prediction, error) {
	return replay.Predict(program, q, stop)
}

// Unmodelled words the refusal for allocator settings that cannot be replayed.
func Unmodelled(err error) string { return replay.Unmodelled(err) }
