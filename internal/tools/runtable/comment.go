package runtable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// isComment reports whether a row is a comment. One that begins with # is a run if its
// first cell is a label, like #13 in a column of job names.
func (h header) isComment(g *table.Grid, cells []string) bool {
	if len(cells) == 0 || !g.MayBeComment(cells[0]) {
		return false
	}
	if !h.hasLength(cells) {
		return true
	}
	if first := slices.IndexFunc(h.columns, func(c column) bool { return c.at == 0 }); first >= 0 {
		return h.columns[first].field <= capBytes || !table.IsNumberLabel(cells[0])
	}
	return !table.IsNumberLabel(strings.Fields(cells[0])[0]) && !table.IsNumberLabel(cells[0])
}

// hasLength reports whether a row's cell of the length begins with a digit.
func (h header) hasLength(cells []string) bool {
	c, _ := h.of(h.named.sizeField())
	return c.at < len(cells) && strings.IndexAny(strings.TrimLeft(cells[c.at], "# "), "0123456789") == 0
}

// noteCommentedRuns names the comments that look like runs, so that none is lost silently.
func (h header) noteCommentedRuns(g *table.Grid) []string {
	var lines, cells []string
	for i := h.row + 1; i < g.Len(); i++ {
		if cells = g.Cells(i, cells[:0]); len(cells) == h.size && h.isComment(g, cells) && h.hasLength(cells) {
			lines = append(lines, strconv.Itoa(g.Line(i)))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("not used: line %s (commented out with #)", listed(lines))}
}
