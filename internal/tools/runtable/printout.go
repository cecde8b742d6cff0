package runtable

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// A script's printout names the values in every line, as in "batch size 8: 5063 MB".
var (
	labelledSize = lazyregexp.New(`(?i)\b(?:batch|bsz?|seq|len|tokens|residues|[bl]\b)[a-z_ ]{0,12}[ =:]+[0-9]`)
	memoryAmount = lazyregexp.New(`(?i)[0-9] ?[mg]i?b\b|(?:mem|peak|vram|alloc|reserved)[a-z_ ]{0,20}[=:] *[0-9]`)
)

// explainMissingHeader returns the best reason why a file has no header, given what the nearest row lacks.
func explainMissingHeader(g *table.Grid, names named, nearest error) error {
	if g.Bad.Any() {
		return &Problems{g.Bad}
	}
	var labelled []int
	for i := range min(g.Len(), preamble) {
		text := strings.Join(g.Cells(i, nil), " ")
		if labelledSize().MatchString(text) && memoryAmount().MatchString(text) {
			labelled = append(labelled, i)
		}
	}
	if len(labelled) < 2 || g.JSON || haveOneHeader(g, labelled) {
		return explainSideways(g, names, nearest)
	}
	return fmt.Errorf("this is not a table with a header: lines %d and %d name their own values; "+
		"write a header like seq_len,batch,peak_reserved_mib, and below it a row of numbers for each run",
		g.Line(labelled[0]), g.Line(labelled[1]))
}

// haveOneHeader reports whether the rows stand below one that may be their header, as it has as many cells.
func haveOneHeader(g *table.Grid, rows []int) bool {
	if g.RowNames { // spaces separate the cells, so any title of as many words would pass
		return false
	}
	width := len(g.Cells(rows[0], nil))
	if slices.ContainsFunc(rows, func(row int) bool { return len(g.Cells(row, nil)) != width }) {
		return false
	}
	for above := range rows[0] {
		if width > 1 && len(g.Cells(above, nil)) == width {
			return true
		}
	}
	return false
}
