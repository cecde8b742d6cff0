package model

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// comparedSizes is how many measured input sizes, spread evenly, are used to check a memory model's predictions.
	comparedSizes = 8
	// A memory model is trusted if it predicts each measured memory need at most 0.5 % too low or 3 % too high. More is
	// allowed upwards because a binary search with real runs can miss failures at higher limits.
	mostTooLow, mostTooHigh = 0.005, 0.03
)

// Seen is the allocator memory limit that a job was found to need when it ran at one length and batch size.
type Seen struct {
	SeqLen, Batch int
	Boundary      proto.Bytes
	// Adaptive says that the job took smaller workspaces to get by with so little. A model keeps the usual ones,
	// so it may be any amount higher.
	Adaptive bool
}

// Trusts reports whether a memory model's predictions agree with the measured memory needs. The cell argument gives the
// chunk size, allocator settings and torch version. A model that covers no measured size is not trusted.
func (r Replayer) Trusts(m Model, cell proto.Cell, seen []Seen) bool {
	at := func(s Seen) proto.Cell {
		cell.SeqLen, cell.Batch = s.SeqLen, s.Batch
		return cell
	}
	seen = slices.DeleteFunc(slices.Clone(seen), func(s Seen) bool { return !m.covers(at(s)) })
	slices.SortFunc(seen, func(a, b Seen) int {
		return cmp.Or(a.SeqLen-b.SeqLen, a.Batch-b.Batch, cmp.Compare(a.Boundary, b.Boundary))
	})
	settings, _ := allocator.SettingsFromEnv(cell.AllocatorEnv()) // the replay reports settings that it cannot simulate
	n, compared := min(len(seen), comparedSizes), false
	for i := range n {
		s := seen[i*(len(seen)-1)/max(1, n-1)]
		ratio := float64(r.findBoundary(m, at(s), QuickShortcuts(settings))) / float64(s.Boundary)
		if ratio < 1-mostTooLow { // sampling may have missed a higher limit that fails, so try them all
			ratio = float64(r.findBoundary(m, at(s), replay.Shortcuts{EdgesOnly: true, BoundaryOnly: true})) / float64(s.Boundary)
		}
		if ratio != 0 && (ratio < 1-mostTooLow || ratio > 1+mostTooHigh && !s.Adaptive) {
			return false
		}
		compared = compared || ratio != 0
	}
	return compared
}
