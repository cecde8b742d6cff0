package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// WritePeakSums shows one line for each peak: the sum of its terms.
func WritePeakSums(w io.Writer, set formulaset.Set) {
	t := NewTable(w, "  PEAK", "LENGTHS", "BATCHES", "IN MiB")
	for _, c := range set {
		t.Formula(c, Span(c.Domain.SeqLen), Span(c.Domain.Batch))
	}
	t.Flush()
}

// GroupTitle names a group with its parameters, GPU and driver.
func GroupTitle(g proto.Group) string {
	title := DescribeTarget(g.Workload, g.GPU, g.Driver)
	if g.ChunkSize > 0 {
		title += fmt.Sprintf(", chunk size %d", g.ChunkSize)
	}
	return title + Prefixed(", ", proto.EnvString(g.Env))
}

// Formula adds a target's line, and as many more as its terms need.
func (t *Table) Formula(c proto.Coefficients, before ...string) {
	row := append([]string{"  " + c.Target}, before...)
	for _, line := range formulaLines(c) {
		t.Row(append(row, line)...)
		row = slices.Repeat([]string{" "}, len(row))
	}
}

// formulaLines is the sum of a target's terms, broken between them.
func formulaLines(c proto.Coefficients) []string {
	const width = 64
	lines := []string{""}
	for _, term := range c.Terms {
		if term.Value == 0 {
			continue
		}
		last, text := &lines[len(lines)-1], formulaTerm(term)
		switch {
		case *last == "":
			*last = text
		case len(*last)+len(" + ")+len(text) <= width:
			*last += " + " + text
		default:
			lines = append(lines, "+ "+text)
		}
	}
	return lines
}

// formulaTerm is a constant with its name, or a factor and its variable. Both are in MiB.
func formulaTerm(t proto.Term) string {
	mib := t.Value / float64(proto.MiB)
	variable := formulaset.Symbol(t.Name)
	if variable == "" && strings.HasPrefix(t.Unit, "bytes/") { // a term of a fit that is named by its variable
		variable = t.Name
	}
	if variable == "" {
		return strconv.FormatFloat(mib, 'f', 1, 64) + " MiB " + t.Name
	}
	return strconv.FormatFloat(mib, 'g', 5, 64) + "*" + variable
}

func GroupName(g proto.Group) string {
	name := g.Workload.String() + " " + g.Driver
	if g.ChunkSize > 0 {
		name += fmt.Sprintf(" c%d", g.ChunkSize)
	}
	return name + Prefixed(" ", proto.EnvString(g.Env))
}

func Span(r proto.Range) string { return fmt.Sprintf("%d-%d", r[0], r[1]) }
