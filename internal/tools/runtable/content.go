package runtable

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/table"
	"github.com/oomfleet/oomfleet/proto"
)

// anyCell reports whether a column has a filled cell that matches.
func (h header) anyCell(g *table.Grid, c column, matches func(text string) bool) (found bool) {
	_, _ = h.each(g, func(_ int, cells []string, _ string) { // reading the rows reports the error
		found = found || !blank(cells[c.at]) && matches(cells[c.at])
	})
	return found
}

// withTextColumns corrects what a name suggests by what its column holds: "weights" may
// name a checkpoint, and "env" a conda environment. Such a column is a setting.
func (h header) withTextColumns(g *table.Grid) (_ header, taken []string) {
	h.columns = slices.Clone(h.columns)
	for i, c := range h.columns {
		isExpected := isAmount
		if c.field == environment {
			isExpected = func(text string) bool { return strings.ContainsAny(text, "={") }
		} else if c.field != weights && c.field != context || c.unit != "" {
			continue
		}
		if c.rank != rankNamed && !h.anyCell(g, c, isExpected) && h.anyCell(g, c, isName) {
			h.columns[i].field = param
			taken = append(taken, shown(c.name)+" as a setting, since it holds names")
		}
	}
	return h, taken
}

// isAmount reports whether a cell can be an amount of memory, as "7B" and "4bit" cannot.
func isAmount(text string) bool {
	digits, unit := splitUnit(text)
	n, ok := parseNumber(digits, '.')
	if !ok {
		n, ok = parseNumber(digits, ',')
	}
	return ok && (unit == "" || n.times(unitBytes(unit)) >= int64(proto.MiB))
}

func isName(text string) bool {
	_, unit := splitUnit(text)
	isWrongAmount := len(unit) > 1 && unitBytes(unit) > 0 || !strings.ContainsFunc(text, func(r rune) bool { return r >= 'A' })
	return !isWrongAmount && !outOfMemory(text) && !failedAmount(text)
}
