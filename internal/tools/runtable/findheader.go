package runtable

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// A title or a line of prose can name a length or a peak too. What sets a header apart is the rows below it.

// preamble is how many rows may stand above the names of the columns.
const preamble = 100

// candidate is a row that may be the header, with the reason why it cannot be used, if any.
type candidate struct {
	header
	err error
}

// findHeader finds the row that names a length and a peak. Without one, it returns the row that comes nearest.
func findHeader(g *table.Grid, n named) (header, error) {
	if g.Names != nil {
		h, err := readHeader(g.Names, n)
		h.row = -1
		h.headsRows = true
		return h, err
	}
	var withoutRuns, withoutRows *header
	nearest := candidate{err: errors.New(noHeader)}
	var cells []string
	for i := range min(g.Len(), preamble) {
		cells = g.Cells(i, cells[:0])
		if isCommentRow(g, cells) || nearest.ownsRow(cells) {
			continue
		}
		h, err := readHeaderAt(g, i, n)
		switch {
		case err != nil:
			if h.headsRows && len(h.columns) > len(nearest.columns) {
				nearest = candidate{h, fmt.Errorf("line %d: %w", g.Line(i), err)}
			}
		case !h.headsRows:
			withoutRows = cmp.Or(withoutRows, &h)
		case g.IsHeader(i) && !h.hasRuns(g):
			withoutRuns = cmp.Or(withoutRuns, &h)
		default:
			return h, nil
		}
	}
	if withoutRuns != nil {
		return *withoutRuns, nil
	}
	if withoutRows != nil && !nearest.headsRows {
		return *withoutRows, nil
	}
	return nearest.header, nearest.err
}

func isCommentRow(g *table.Grid, cells []string) bool {
	return len(cells) > 0 && cells[0] != "#" && g.MayBeComment(cells[0])
}

// ownsRow reports whether a row belongs to this table, even if its cells read "sequence length" and "memory".
func (h header) ownsRow(cells []string) bool {
	return len(h.columns) > 0 && len(cells) == h.size && slices.ContainsFunc(cells, isNumber)
}

// readHeaderAt reads a row as the names of the columns, with the units below them.
func readHeaderAt(g *table.Grid, row int, n named) (header, error) {
	h, err := readHeader(g.Cells(row, nil), n)
	h.row = row
	h.headsRows = g.IsHeader(row) || h.isAboveTable(g)
	if row+1 < g.Len() {
		err = cmp.Or(err, h.unitsBelow(g.Cells(row+1, nil)))
	}
	return h, err
}

// lookahead is how many rows below a header are searched for a run. The first may be units, remarks or mistakes.
const lookahead = 8

// isAboveTable reports whether a run follows before any other names do. The first row of a file needs none, if the
// rows below it are as wide.
func (h header) isAboveTable(g *table.Grid) bool {
	areAsWide := true
	for i := h.row + 1; i < min(g.Len(), h.row+1+lookahead); i++ {
		cells := h.trim(g, g.Cells(i, nil))
		switch {
		case g.IsHeader(i):
			return false
		case isCommentRow(g, cells):
			continue
		case h.looksLikeRun(cells):
			return true
		case slices.ContainsFunc(cells, h.named.isSizeOrPeak):
			return false
		case g.RowNames && !h.skips(cells): // spaces separate the cells, so this may be any sentence
			return false
		}
		areAsWide = areAsWide && len(cells) == h.size && h.size > 1
	}
	return h.row == 0 && areAsWide
}

func (n named) isSizeOrPeak(name string) bool {
	f := n.meaning(name).field
	return f == n.sizeField() || f.peak()
}

// looksLikeRun reports whether a row has a number below a size or an amount, or anywhere if the header names none.
func (h header) looksLikeRun(cells []string) bool {
	if len(cells) == 1 && h.size > 1 {
		return false
	}
	namesNumbers := false
	for _, c := range h.columns {
		isNumeric := c.field == seqLen || c.field == batch || c.field.amount()
		if !isNumeric {
			continue
		}
		namesNumbers = true
		if c.at < len(cells) && (isQuantity(cells[c.at]) || outOfMemory(cells[c.at])) {
			return true
		}
	}
	return !namesNumbers && slices.ContainsFunc(cells, isQuantity)
}

// isQuantity reports whether a cell is a number, with or without a unit.
func isQuantity(cell string) bool {
	digits, _ := splitUnit(cell)
	return isNumber(digits)
}
