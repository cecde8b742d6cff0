package runtable

import (
	"slices"
	"strings"
)

// Tables for people write a value once, often in a merged cell, and leave the cells below it empty.

// identifies reports whether a column tells one run from another.
func (c column) identifies() bool {
	return c.field >= seqLen && c.field <= environment || c.field >= workload && c.field <= param
}

// fillDown gives an empty cell the text above it, where it can mean nothing else.
func (r *rowReader) fillDown(cells []string) {
	if r.isJSON {
		return
	}
	if r.above == nil {
		r.above = make([]string, r.size)
	}
	firstFilled := slices.IndexFunc(cells, func(cell string) bool { return cell != "" })
	for _, c := range r.columns {
		if cells[c.at] != "" || r.above[c.at] == "" {
			continue
		}
		isName := c.field == gpu && r.options.GPU == "" || c.field == param && strings.HasPrefix(plain(c.name), "model")
		// Cells are merged from the left. Elsewhere, an empty size was forgotten and an empty setting is the default.
		isSize := (c.field == seqLen || c.field == batch) && (r.findLastChange(cells) > c.at || r.isMarkdown && r.findLastChange(cells) >= 0)
		isSetting := c.field == param && c.at < firstFilled && (c.at > 0 || r.isMarkdown && !strings.HasPrefix(plain(c.name), "quant"))
		if isName || isSize || isSetting {
			cells[c.at] = r.above[c.at]
			r.take("an empty " + shown(c.name) + " as the one above it")
		}
	}
	copy(r.above, cells)
}

// findLastChange returns the last column in which a row names another size or setting than the row above, or -1.
func (r *rowReader) findLastChange(cells []string) int {
	for at, cell := range slices.Backward(cells[:r.size]) {
		if cell == "" || cell == r.above[at] {
			continue
		}
		i := slices.IndexFunc(r.columns, func(c column) bool { return c.at == at })
		// An unknown column of words, like "Method", is a setting too.
		if i >= 0 && r.columns[i].identifies() || i < 0 && cell[0] >= 'A' && !slices.Contains(r.remarksAt, at) {
			return at
		}
	}
	return -1
}
