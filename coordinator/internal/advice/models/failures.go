package models

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
)

// DescribeFailure says that a size was swept in vain, or that a smaller one has filled the card, so that nobody is told
// to sweep it. It has no message for any other size.
func DescribeFailure(known *facts.Knowledge, size facts.Size) warning.Warning {
	switch {
	case known.IsMisfit(size):
		return wording.DidNotFit(size.SeqLen, size.Batch, known.Group.GPU)
	case known.HasFailed(size):
		return wording.CellFailed(size.SeqLen, size.Batch)
	}
	for _, hole := range known.Holes() {
		if hole.Larger().Contains(size.SeqLen, size.Batch) {
			return wording.DidNotFit(hole.Misfit.SeqLen, hole.Misfit.Batch, known.Group.GPU)
		}
	}
	return warning.Warning{}
}
