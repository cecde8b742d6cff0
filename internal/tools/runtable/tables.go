package runtable

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// A document may hold several tables. The first one with runs is read, along with any
// that repeat its header, and the user is told of the others.

// beginsTable reports whether a row is the header of a table, this one or another.
func (h header) beginsTable(g *table.Grid, row int, cells []string) bool {
	return h.again(cells) || g.IsHeader(row) && !h.hasLength(cells)
}

// hasRuns reports whether any row below the header, up to the next table, has a plain length.
// A table of advice has ranges instead, like "up to 500".
func (h header) hasRuns(g *table.Grid) bool {
	length, _ := h.of(h.named.sizeField())
	var cells []string
	for i := h.row + 1; i < g.Len(); i++ {
		if cells = g.Cells(i, cells[:0]); h.beginsTable(g, i, cells) {
			break
		}
		if length.at < len(cells) && isQuantity(cells[length.at]) {
			return true
		}
	}
	return false
}

// checkOtherTable refuses a second table of runs in a file that has no way to set tables apart.
// Such a file was joined from several, and half of its runs would be lost.
func (h header) checkOtherTable(g *table.Grid, row int) error {
	other, err := readHeader(g.Cells(row, nil), h.named)
	if other.row = row; err == nil && !g.IsHeader(row) && other.hasRuns(g) {
		return fmt.Errorf("line %d: another table begins here, with other columns: put each table in its own file", g.Line(row))
	}
	return nil
}

// isSameHeader reports whether a row repeats the names of the columns.
func (h header) isSameHeader(cells []string) bool {
	return len(cells) <= h.size && slices.Equal(cells, h.names[:len(cells)]) &&
		!slices.ContainsFunc(h.names[len(cells):], func(name string) bool { return name != "" })
}

// noteOtherTables names the tables that are not read, given the rows where those below this one begin.
func (h header) noteOtherTables(g *table.Grid, below []int) []string {
	var lines []string
	for i := range h.row {
		if g.IsHeader(i) {
			lines = append(lines, strconv.Itoa(g.Line(i)))
		}
	}
	for _, i := range below {
		lines = append(lines, strconv.Itoa(g.Line(i)))
	}
	if len(lines) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("not used: another table, from line %s; only the one from line %d is read", listed(lines), g.Line(h.row))}
}
