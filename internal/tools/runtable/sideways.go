package runtable

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// A sideways table has a run in each column, and the names in the first one.

const sidewaysNote = "taken: the table as transposed, with a run in each column (a line in these notes means a column)"

// readSideways reads the first table that has a row of lengths, if it is a sound table of runs once it is turned.
func readSideways(g *table.Grid, names named, o Options) (Table, bool) {
	first, end, found := findSidewaysTable(g, names)
	if !found {
		return Table{}, false
	}
	turned := g.Transpose(first, end)
	h, err := findHeader(turned, names)
	if err != nil {
		return Table{}, false
	}
	runs, err := readRuns(turned, h, o)
	if err != nil {
		return Table{}, false
	}
	runs.Taken = slices.Insert(runs.Taken, 0, sidewaysNote)
	return runs, true
}

// findSidewaysTable returns the rows of the table around a row of lengths. It finds none in a file with two such
// rows, since the runs of one of them would be lost.
func findSidewaysTable(g *table.Grid, names named) (first, end int, found bool) {
	if g.JSON || g.Bad.Any() || g.Len() > preamble {
		return 0, 0, false
	}
	var lengthRows []int
	for i := range g.Len() {
		cells := g.Cells(i, nil)
		if hasSizeHeadings(cells) && names.meaning(cells[0]).field == names.sizeField() {
			lengthRows = append(lengthRows, i)
		}
	}
	if len(lengthRows) != 1 {
		return 0, 0, false
	}
	first = lengthRows[0]
	width := len(g.Cells(first, nil))
	for first > 0 && !g.IsHeader(first) && len(g.Cells(first-1, nil)) == width {
		first--
	}
	for end = lengthRows[0] + 1; end < g.Len() && !g.IsHeader(end); end++ {
		if len(g.Cells(end, nil)) > width { // which of its cells belongs to which run is not known
			return 0, 0, false
		}
	}
	return first, end, true
}

// countSidewaysNames counts a row of sizes and the known names in the first column, or returns 0 without such a row.
// This lets the right separator win over one that leaves each row as a single cell, which may pass for a name.
func countSidewaysNames(g *table.Grid, names named) int {
	hasSizes := false
	var firstCells []string
	for i := range min(g.Len(), preamble) {
		cells := g.Cells(i, nil)
		hasSizes = hasSizes || hasSizeHeadings(cells)
		if len(cells) > 1 {
			firstCells = append(firstCells, cells[0])
		}
	}
	if !hasSizes {
		return 0
	}
	h, _ := readHeader(firstCells, names) // it has the known names even if some are missing
	return 1 + len(h.columns)
}

// explainSideways returns the reason why a table cannot be read if its runs are in the columns, and otherwise nearest.
// The row that is nearest to a header may be any of such a table's, like a row of results.
func explainSideways(g *table.Grid, names named, nearest error) error {
	width := 0
	for i := range min(g.Len(), preamble) {
		cells := g.Cells(i, nil)
		beginsTable := g.IsHeader(i) || len(cells) > width
		width = max(width, len(cells))
		if g.JSON || !hasSizeHeadings(cells) {
			continue
		}
		if beginsTable || names.meaning(cells[0]).field == seqLen {
			return fmt.Errorf("line %d: %s", g.Line(i), noHeader)
		}
	}
	return nearest
}

// sizeHeading is like 512, 4k, 1,024, "L=512" or "512 tokens".
var sizeHeading = lazyregexp.New(`^[\pL_ =:]{0,20}[0-9][0-9,. ]*\pL{0,8}$`)

// hasSizeHeadings reports whether a row has a name and then mostly sizes.
func hasSizeHeadings(cells []string) bool {
	if len(cells) == 0 || isNumber(cells[0]) {
		return false
	}
	var sizes, others int
	for _, cell := range cells[1:] {
		if sizeHeading().MatchString(written(cell)) {
			sizes++
		} else if cell != "" {
			others++
		}
	}
	return sizes >= 2 && sizes >= others
}
