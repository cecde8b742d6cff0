package web

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// mostRows is how many rows a heatmap has at most.
const mostRows = 40

// folded joins neighbouring lengths until the rows can be seen at a glance. A joined
// cell has the largest boundary and the least certain state, so it hides no failure.
func folded(rows []gridRow) []gridRow {
	if len(rows) <= mostRows {
		return rows
	}
	var out []gridRow
	for part := range slices.Chunk(rows, (len(rows)+mostRows-1)/mostRows) {
		row := gridRow{SeqLen: part[0].SeqLen, Cells: slices.Clone(part[0].Cells)}
		for _, next := range part[1:] {
			row.Through = next.SeqLen
			for i, h := range next.Cells {
				row.Cells[i] = joined(row.Cells[i], h)
			}
		}
		out = append(out, row)
	}
	return out
}

func joined(a, b *heat) *heat {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	worstFirst := []proto.CellState{proto.CellFailed, proto.CellRunning, proto.CellRecorded, proto.CellPending, proto.CellCancelled,
		proto.CellAdaptive, proto.CellBisected, proto.CellPredicted, proto.CellCertified}
	both := heat{State: a.State, Word: a.Word, Bytes: max(a.Bytes, b.Bytes), Shade: max(a.Shade, b.Shade),
		Beyond: a.Beyond || b.Beyond}
	if slices.Index(worstFirst, b.State) < slices.Index(worstFirst, a.State) {
		both.State = b.State
		both.Word = b.Word
	}
	return &both
}
