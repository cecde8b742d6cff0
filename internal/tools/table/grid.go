package table

import (
	"slices"
	"strings"
)

// Grid is a file's cells, all in one text: a table of 500,000 rows is a few large
// objects, not millions of small ones.
type Grid struct {
	text strings.Builder
	ends []uint32 // of each cell in text
	rows []gridRow
	// headers are the rows that begin a Markdown table, in order.
	headers []int
	// ruled are the rows of aligned columns that stand below a rule, in order.
	ruled []int
	// Names are those of JSON's fields; nil where a row has them.
	Names []string
	// JSON is set for objects; Loose where a row may have fewer cells than the
	// header, RowNames where it may have a first one more.
	JSON, Loose, RowNames bool
	comments              bool // the format has comments that begin with #
	// Notes are what the reader of this form has to say of the file.
	Notes []string
	// Bad are the lines that are none of the form.
	Bad Problems
}

type gridRow struct{ line, last uint32 } // last cell's index + 1

// Len returns the number of rows.
func (g *Grid) Len() int { return len(g.rows) }

// Line returns the line of the file on which a row begins.
func (g *Grid) Line(i int) int { return int(g.rows[i].line) }

// IsHeader reports whether the file's format marks a row as the first of a table, as Markdown does.
func (g *Grid) IsHeader(i int) bool {
	_, found := slices.BinarySearch(g.headers, i)
	return found
}

// FollowsRule reports whether a line of dashes stands above a row of aligned columns.
func (g *Grid) FollowsRule(i int) bool {
	_, found := slices.BinarySearch(g.ruled, i)
	return found
}

// add appends a row of trimmed cells.
func (g *Grid) add(line int, cells []string) {
	for _, c := range cells {
		g.text.WriteString(Trim(c))
		g.ends = append(g.ends, uint32(g.text.Len()))
	}
	g.rows = append(g.rows, gridRow{uint32(line), uint32(len(g.ends))})
}

// Cells appends the cells of a row to a buffer.
func (g *Grid) Cells(i int, out []string) []string {
	from := uint32(0)
	if i > 0 {
		from = g.rows[i-1].last
	}
	text, start := g.text.String(), uint32(0)
	if from > 0 {
		start = g.ends[from-1]
	}
	for _, end := range g.ends[from:g.rows[i].last] {
		out = append(out, text[start:end])
		start = end
	}
	return out
}

// Trim cuts white space, no-break spaces and the marks of a file's beginning.
func Trim(s string) string {
	return strings.Trim(s, " \t\r\n\v\f\u00a0\u2007\u202f\u200b\ufeff")
}
