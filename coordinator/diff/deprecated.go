// Package diff exists only for released names. Start reading at coordinator/rollout/diff.
//
// Deprecated: Use coordinator/rollout/diff.
package diff

import (
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
)

// ErrInput is returned when two sweeps cannot be compared.
var ErrInput = diff.ErrInput

// These types are those of coordinator/rollout/diff.
type (
	Basis    = diff.Basis
	Cell     = diff.Cell
	Counts   = diff.Counts
	Document = diff.Document
	Group    = diff.Group
	Job      = diff.Job
	Jobs     = diff.Jobs
	Measure  = diff.Measure
	Options  = diff.Options
	Repeat   = diff.Repeat
	Side     = diff.Side
	Stack    = diff.Stack
	Unpaired = diff.Unpaired
)

// Drivers returns the drivers of a report.
func Drivers(r proto.Report) []string { return diff.Drivers(r) }

// Signed formats an amount with its sign.
func Signed(b proto.Bytes) string { return diff.Signed(b) }

// Sweeps compares two sweeps.
func Sweeps(before, after Side, o Options) (Document, error) { return diff.Sweeps(before, after, o) }
