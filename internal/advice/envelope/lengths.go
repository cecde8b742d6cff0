package envelope

import (
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/proto"
)

// mostRanges is how many formulas one batch may get. ESMFold needs up to about 20.
const mostRanges = 32

func (g Group) mostExcess() float64 {
	if g.Chunked {
		return mostExcessInChunks
	}
	return mostExcess
}

// isSmooth reports whether a sample stands for its whole domain: that is expected, and the sample bears it out.
func (g Group) isSmooth(part grid) bool {
	return part.domain.Batch[1] <= g.SmoothUpTo && part.excess() <= g.mostExcess()/2
}

// refine replays every cell of a sampled part, unless it is smooth or the budget is spent, and
// returns ranges of lengths that each have a tight formula.
func (g *Group) refine(part grid) []grid {
	cells := width(part.domain.SeqLen) * width(part.domain.Batch)
	if !part.complete() {
		if part.count(estimated) > 0 || cells > g.Budget || g.isSmooth(part) {
			return []grid{part}
		}
		g.Budget -= cells
	}
	rows, ok := g.replayAll(part)
	if !ok {
		return []grid{part}
	}
	if whole := gridOf(slices.Concat(rows...)); g.isTight(whole, g.mostExcess()) {
		return []grid{whole}
	}
	var parts []grid
	for _, row := range rows {
		parts = append(parts, g.divide(row, g.mostExcess())...)
	}
	return parts
}

// divide cuts a row into the longest ranges whose formulas keep within an excess. It allows
// a larger excess where there would be too many ranges.
func (g Group) divide(row []point, excess float64) (parts []grid) {
	for rest := row; len(rest) > 0; {
		if len(parts) == mostRanges {
			return g.divide(row, 1.5*excess)
		}
		tight := func(n int) bool { return g.isTight(gridOf(rest[:n]), excess) }
		n := 1
		for 2*n <= len(rest) && tight(2*n) {
			n *= 2
		}
		n += sort.Search(min(n-1, len(rest)-n), func(more int) bool { return !tight(n + more + 1) })
		parts, rest = append(parts, gridOf(rest[:n])), rest[n:]
	}
	return parts
}

// replayAll returns all cells of a part, a row for each batch, or false if the model does not cover one.
func (g Group) replayAll(part grid) (rows [][]point, ok bool) {
	known := map[[2]int]point{}
	for _, p := range part.points {
		known[[2]int{p.SeqLen, p.Batch}] = p
	}
	for batch := part.domain.Batch[0]; batch <= part.domain.Batch[1]; batch++ {
		var row []point
		for seqLen := part.domain.SeqLen[0]; seqLen <= part.domain.SeqLen[1]; seqLen++ {
			p, found := known[[2]int{seqLen, batch}]
			if !found && g.Replay != nil {
				p = point{Cell{seqLen, batch, g.Replay(seqLen, batch)}, replayed}
			}
			if p.Boundary <= 0 {
				return nil, false
			}
			row = append(row, p)
		}
		rows = append(rows, row)
	}
	return rows, true
}

// gridOf returns the grid of all cells of a box, given by ascending batch and length.
func gridOf(points []point) grid {
	first, last := points[0], points[len(points)-1]
	return grid{points: points, domain: proto.Domain{SeqLen: proto.Range{first.SeqLen, last.SeqLen}, Batch: proto.Range{first.Batch, last.Batch}}}
}

func (g Group) isTight(part grid, excess float64) bool {
	limit, _ := g.formulas(part)
	return limit.ResidualMaxRel <= excess
}
