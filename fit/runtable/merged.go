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
		r.above = make([]string, len(cells))
	}
	firstFilled := slices.IndexFunc(cells, func(cell string) bool { return cell != "" })
	isOtherRun := slices.ContainsFunc(r.columns, func(c column) bool {
		return c.identifies() && cells[c.at] != "" && cells[c.at] != r.above[c.at]
	})
	for _, c := range r.columns {
		isName := c.field == gpu && r.options.GPU == "" || c.field == param && strings.HasPrefix(plain(c.name), "model")
		// Cells are merged from the left. Elsewhere, an empty size was forgotten and an empty setting is the default.
		isSize := (c.field == seqLen || c.field == batch) && isOtherRun && r.isLeftOfAnotherAxis(c)
		isSetting := c.field == param && c.at < firstFilled && (c.at > 0 || r.isMarkdown && !strings.HasPrefix(plain(c.name), "quant"))
		if cells[c.at] == "" && r.above[c.at] != "" && (isName || isSize || isSetting) {
			cells[c.at] = r.above[c.at]
			r.take("an empty " + shown(c.name) + " as the one above it")
		}
		r.above[c.at] = cells[c.at]
	}
}

func (r *rowReader) isLeftOfAnotherAxis(c column) bool {
	return slices.ContainsFunc(r.columns, func(other column) bool { return other.at > c.at && other.identifies() })
}
