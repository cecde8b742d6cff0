package wording

import (
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// CellState returns the word for a cell's state. Users need not tell apart the ways in which runs find a boundary:
// where that matters, the quota has a reason.
func CellState(state proto.CellState) string {
	switch state {
	case proto.CellCertified, proto.CellBisected, proto.CellAdaptive:
		return "tested"
	default:
		return string(state)
	}
}

// CountTested returns how many cells CellState calls tested.
func CountTested(c proto.Counts) int { return c.Certified + c.Bisected + c.Adaptive }

// CellProgress is CellState for a cell of a sweep's status, which knows whether an agent has it.
func CellProgress(c proto.CellReport) string {
	if c.Queued {
		return "queued"
	}
	return CellState(c.State)
}

// SweepState returns the word for a sweep's state. It has finished only when its formulas have.
func SweepState(state string, isFitting bool) string {
	switch {
	case isFitting:
		return "fitting"
	case state == "settled":
		return "finished"
	}
	return state
}

// Trust says whether some numbers with these warnings can be trusted, as a label and a verdict to follow it.
func Trust(warnings warning.List) (label, verdict string) {
	switch {
	case !warnings.Trusted():
		return "Trusted", "no"
	case warnings.Has(warning.Simulated):
		return "Trusted", "yes, but simulated, so not for production"
	}
	return "Trusted", "yes"
}
