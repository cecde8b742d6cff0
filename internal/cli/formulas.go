package cli

import (
	"fmt"
	"io"
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
)

// Groups calls do for each group's coefficients, under a line that names it.
func Groups(w io.Writer, all []proto.Coefficients, do func(*Table, proto.Coefficients), header ...string) error {
	name := func(c proto.Coefficients) string {
		return fmt.Sprintf("%s (%s, %s quotas)", GroupName(c.Group), c.Origin, c.QuotaKind)
	}
	for start := 0; start < len(all); {
		end := start
		t := NewTable(w)
		fmt.Fprintln(w, name(all[start]))
		t.Row(header...)
		for ; end < len(all) && name(all[end]) == name(all[start]); end++ {
			do(t, all[end])
		}
		if err := t.Flush(); err != nil {
			return err
		}
		if start = end; start < len(all) {
			fmt.Fprintln(w)
		}
	}
	return nil
}

// FormulaTable shows for each group one line a target: the sum of its terms. L is
// the sequence length, B the batch.
func FormulaTable(w io.Writer, all []proto.Coefficients) error {
	return Groups(w, all, func(t *Table, c proto.Coefficients) {
		t.Formula(c, 64, fmt.Sprintf("%.2f %%", 100*c.ResidualMaxRel), Span(c.Domain.SeqLen), Span(c.Domain.Batch))
	}, "  TARGET", "WORST RESIDUAL", "LENGTHS", "BATCHES", "BYTES = SUM OF")
}

// Formula adds a target's line, and as many more as its terms need; width is how
// much of a line they may take.
func (t *Table) Formula(c proto.Coefficients, width int, before ...string) {
	name := "  " + c.Target
	for _, line := range formulaLines(c, width) {
		t.Row(append(append([]string{name}, before...), line)...)
		name = " "
		for i := range before {
			before[i] = " "
		}
	}
}

// formulaLines is the sum of a target's terms, broken between them.
func formulaLines(c proto.Coefficients, width int) []string {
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

// formulaTerm is a constant in MiB with its name, or a factor and its variable.
func formulaTerm(t proto.Term) string {
	variable, ok := map[string]string{"BL": "B*L", "BL2": "B*L^2", "BL3": "B*L^3", "CL": "L", "CL2": "L^2"}[t.Name]
	if !ok {
		return strconv.FormatFloat(t.Value/(1<<20), 'f', 1, 64) + " MiB " + t.Name
	}
	return strconv.FormatFloat(t.Value, 'g', 5, 64) + "*" + variable
}

func GroupName(g proto.Group) string {
	name := g.Workload.String() + " " + g.Driver
	if g.ChunkSize > 0 {
		name += fmt.Sprintf(" c%d", g.ChunkSize)
	}
	if env := proto.EnvString(g.Env); env != "" {
		name += " " + env
	}
	return name
}

func Span(r proto.Range) string { return fmt.Sprintf("%d-%d", r[0], r[1]) }
