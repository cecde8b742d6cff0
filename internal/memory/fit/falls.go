package fit

// Some jobs start to save memory at some size, by chunks or a lower precision. Their peak falls there, and just before
// that size they need far more than the runs on either side of it show.

const (
	// fewestForGrowth is how many runs it takes to tell how fast the peak grows.
	fewestForGrowth = 3
	// steadyGrowth is how far those runs may lie below one curve. Beyond it, they hold an earlier fall.
	steadyGrowth = 0.25
	// hiddenFall is how many times lower than that growth a run must lie to show a fall, even if it took more than
	// the run before it.
	hiddenFall = 2
)

// IsInFall reports whether a size lies between two runs, and the peak falls somewhere between those.
func (m Model) IsInFall(seqLen, batch int) bool {
	return m.fallsBetween(m.findNeighbours(seqLen, batch))
}

func (m Model) fallsBetween(n neighbours) bool {
	if n.smaller == nil || n.larger == nil || n.smaller == n.larger {
		return false
	}
	if float64(n.larger.Hi)*(1+alike) < float64(n.smaller.Lo) {
		return true
	}
	if m.ResidualMaxRel < farMiss || n.smaller.Batch != n.larger.Batch {
		return false
	}
	earlier := m.listBoundsUpTo(*n.smaller)
	if len(earlier) < fewestForGrowth {
		return false
	}
	terms, excess := Envelope(earlier)
	expected := Model{Terms: terms}.value(n.larger.SeqLen, n.larger.Batch)
	return excess <= steadyGrowth && float64(expected) > hiddenFall*float64(n.larger.Hi)
}

// listBoundsUpTo returns the peaks of the runs that are no larger than last.
func (m Model) listBoundsUpTo(last Measured) (bounds []Bound) {
	for _, run := range m.Measured {
		if run.isAtMost(last.SeqLen, last.Batch) {
			bounds = append(bounds, Bound{SeqLen: run.SeqLen, Batch: run.Batch, Bytes: max(1, run.Hi)})
		}
	}
	return bounds
}

// continueGrowth returns the peak at a size if memory goes on growing as it did in the earlier runs.
func continueGrowth(earlier []Bound, seqLen, batch int) float64 {
	terms, _ := Envelope(earlier)
	return float64(Model{Terms: terms}.value(seqLen, batch))
}
