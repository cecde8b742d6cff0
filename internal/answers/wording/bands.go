package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

const recordAgain = "submit its matrix with --remeasure --again, and without backend:cudaMallocAsync if it has that"

// Bisection describes a cell whose boundary a binary search found.
type Bisection struct {
	SeqLen, Batch int
	// CanPredict says that only its matrix has kept the fleet from replaying it.
	CanPredict bool
	// SafeMargin reaches what the job takes without a cap. It is 0 if that is not known.
	SafeMargin proto.Bytes
}

// BandsUnknown is for a quota of such a cell that has not passed itself.
func BandsUnknown(cell Bisection) warning.Warning {
	remedy := recordAgain
	if cell.CanPredict {
		remedy = "submit its matrix with search.strategy: predict"
	}
	if cell.SafeMargin > 0 {
		remedy += fmt.Sprintf("; or ask with --margin %dMiB, which covers all that the job takes without a cap",
			cell.SafeMargin/proto.MiB)
	}
	return newf(warning.BandsUnknown, "only a few caps were tried at length %d and batch %d, and the job may run out "+
		"of memory under this one although a lower one passed: %s", cell.SeqLen, cell.Batch, remedy)
}

// BandsUnknownInRange is for an answer for many sizes, of which one is such a cell that cannot be replayed.
func BandsUnknownInRange(seqLen, batch int) warning.Warning {
	return newf(warning.BandsUnknown, "only a few caps were tried at length %d and batch %d, and no recording of it "+
		"can be replayed, so this cap may fail: ask for the quota of a swept size, or %s", seqLen, batch, recordAgain)
}
