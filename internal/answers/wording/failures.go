package wording

import "github.com/oomfleet/oomfleet/internal/answers/warning"

// DidNotFit is for a size that has filled the card.
func DidNotFit(seqLen, batch int, gpu string) warning.Warning {
	return newf(warning.SweepFailed, "length %d at batch %d does not fit the %s: it ran out of memory there without a "+
		"cap; use a smaller input, or a larger card", seqLen, batch, gpu)
}

// CellFailed is for a size whose cell has failed for another reason.
func CellFailed(seqLen, batch int) warning.Warning {
	return newf(warning.SweepFailed, "length %d at batch %d was swept, but its cell has failed: fix what fleetctl "+
		"matrix status says, and submit the matrix with --again", seqLen, batch)
}

// UnsweptSettings takes the place of Untested for a job that was swept only under other allocator settings.
func UnsweptSettings() warning.Warning {
	w := warning.New(warning.Untested, "no run has tested these allocator settings, so a job may need more: "+
		"add them to axes.env of its matrix, and submit that again")
	w.Explains = Untested().Reason
	return w
}
