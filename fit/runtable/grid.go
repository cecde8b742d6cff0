package runtable

import "strings"

// grid is a file's cells, all in one text: a table of 500,000 rows is a few large
// objects, not millions of small ones.
type grid struct {
	text strings.Builder
	ends []uint32 // of each cell in text
	rows []gridRow
	// names are those of JSON's fields; nil where a row has them.
	names []string
	// json is set for objects; loose where a row may have fewer cells than the
	// header, rowNames where it may have a first one more.
	json, loose, rowNames bool
	// said is what the reader of this form has to say of the file.
	said []string
	// bad are the lines that are none of the form.
	bad Problems
}

type gridRow struct{ line, last uint32 } // last cell's index + 1

func (g *grid) len() int { return len(g.rows) }

func (g *grid) line(i int) int { return int(g.rows[i].line) }

// add appends a row of trimmed cells.
func (g *grid) add(line int, cells []string) {
	for _, c := range cells {
		g.text.WriteString(trim(c))
		g.ends = append(g.ends, uint32(g.text.Len()))
	}
	g.rows = append(g.rows, gridRow{uint32(line), uint32(len(g.ends))})
}

// cells appends the cells of a row to a buffer.
func (g *grid) cells(i int, out []string) []string {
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

// trim cuts white space, no-break spaces and the marks of a file's beginning.
func trim(s string) string {
	return strings.Trim(s, " \t\r\n\v\f\u00a0\u2007\u202f\u200b\ufeff")
}
