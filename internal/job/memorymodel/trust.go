package memorymodel

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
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
	// AtLeast says that a model may be any amount higher. The search did not reach the boundary, or the job got by
	// with smaller workspaces than a model has.
	AtLeast bool
	// Noise is by how much the job's runs of one size differ. A model may be off by that much either way.
	Noise proto.Bytes
}

// isAbove reports whether the job surely needed more than a prediction allows for.
func (s Seen) isAbove(predicted proto.Bytes) bool {
	return float64(predicted+s.Noise) < (1-mostTooLow)*float64(s.Boundary)
}

// isBelow reports whether the job surely needed less.
func (s Seen) isBelow(predicted proto.Bytes) bool {
	return float64(predicted-s.Noise) > (1+mostTooHigh)*float64(s.Boundary) && !s.AtLeast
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
		predicted := r.findBoundary(m, at(s), QuickShortcuts(settings))
		if s.isAbove(predicted) { // sampling may have missed a higher limit that fails, so try them all
			predicted = r.findBoundary(m, at(s), replay.Shortcuts{EdgesOnly: true, BoundaryOnly: true})
		}
		if predicted == 0 {
			continue
		}
		if s.isBelow(predicted) || s.isAbove(predicted) {
			return false
		}
		compared = true
	}
	return compared
}
