package model

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// comparedSizes is how many of the known boundaries a model is compared with, spread evenly over them.
	comparedSizes = 8
	// A trusted model predicts each of these boundaries at most this much too low or too high.
	// It may be higher because a bisection can end below a fail band.
	mostTooLow, mostTooHigh = 0.005, 0.03
)

// Seen is an allocator boundary that the fleet has found by running the job.
type Seen struct {
	SeqLen, Batch int
	Boundary      proto.Bytes
}

// Trusts reports whether a model predicts boundaries that the fleet has seen, and predicts them right. The cell
// gives their chunk size, allocator settings and torch version. A model that covers none of them is not trusted.
func (r Replayer) Trusts(m Model, cell proto.Cell, seen []Seen) bool {
	at := func(s Seen) proto.Cell {
		cell.SeqLen, cell.Batch = s.SeqLen, s.Batch
		return cell
	}
	seen = slices.DeleteFunc(slices.Clone(seen), func(s Seen) bool { return !m.covers(at(s)) })
	slices.SortFunc(seen, func(a, b Seen) int {
		return cmp.Or(a.SeqLen-b.SeqLen, a.Batch-b.Batch, cmp.Compare(a.Boundary, b.Boundary))
	})
	n, compared := min(len(seen), comparedSizes), false
	for i := range n {
		s := seen[i*(len(seen)-1)/max(1, n-1)]
		ratio := float64(r.Boundary(m, at(s))) / float64(s.Boundary)
		if ratio < 1-mostTooLow { // a sample of the quotas may have missed a fail band
			ratio = float64(r.findBoundary(m, at(s), 0)) / float64(s.Boundary)
		}
		if ratio != 0 && (ratio < 1-mostTooLow || ratio > 1+mostTooHigh) {
			return false
		}
		compared = compared || ratio != 0
	}
	return compared
}
