package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// WriteFormulas shows what each group assumes, the fit of its memory, and the rows to reserve by, with how they were
// checked. For a group without a cap or reserve, it calls writePeaks.
func WriteFormulas(w io.Writer, sets []formulaset.Set, writePeaks func(io.Writer, formulaset.Set)) {
	legend := "B is the batch size and L the length."
	var explained []string
	for _, set := range sets {
		c, b := set[0], set.Breakdown()
		about := fmt.Sprintf("(%s, revision %d)", c.Origin, c.Revision)
		if c.QuotaKind != proto.QuotaAllocator {
			about = fmt.Sprintf("(%s, %s quotas, revision %d)", c.Origin, c.QuotaKind, c.Revision)
		}
		title, gap := OneLine(GroupTitle(c.Group)), " "
		if len(title)+len(about) >= ScreenWidth {
			gap = "\n  "
		}
		fmt.Fprintln(w, Wrapped(title)+gap+about)
		if loading := esmfold.LoadingOfFormula(c); loading != nil {
			WriteNote(w, "  ", OneLine("assumes "+loading.Description+":"))
			fmt.Fprintln(w, "    "+OneLine(loading.Python))
		}
		b.Warnings = slices.DeleteFunc(b.Warnings, func(warning string) bool {
			return slices.Contains(explained, warning)
		})
		explained = append(explained, b.Warnings...)
		if len(b.Rows) > 0 {
			writeBreakdown(w, b)
			legend = reserveLegend
		} else {
			writePeaks(w, set)
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, legend)
}

const reserveLegend = "B is the batch size and L the length. Fixed overhead is the CUDA context and workspaces. " +
	"Size jobs by the rows."

func writeBreakdown(w io.Writer, b formulaset.Breakdown) {
	if fit := b.DescribeFit(); fit != "" {
		WriteNote(w, "  ", "fit: "+fit)
	}
	heading := "CAP, MiB"
	if b.Target == proto.TargetReserve {
		heading = "RESERVE, MiB"
	}
	t := NewTable(w, "  LENGTHS", "BATCHES", heading, "CHECKED BY")
	for _, r := range b.Rows {
		t.Row("  "+Span(r.Domain.SeqLen), Span(r.Domain.Batch), r.Sum(), formulaset.DescribeCheck(r.Coefficients))
	}
	t.Flush()
	if b.Target == proto.TargetReserve {
		fmt.Fprintf(w, "  Set PyTorch's cap to the reserve minus %s of CUDA context.\n", b.Context.InMiB())
	}
	WriteNotes(w, "  ", "note: ", lists.Map(slices.Concat(b.Warnings, b.Notes), OneLine))
}

// writePeakSums shows one line for each peak: the sum of its terms.
func writePeakSums(w io.Writer, set formulaset.Set) {
	t := NewTable(w, "  PEAK", "LENGTHS", "BATCHES", "IN MiB")
	for _, c := range set {
		t.Formula(c, Span(c.Domain.SeqLen), Span(c.Domain.Batch))
	}
	t.Flush()
}

// GroupTitle names a group with its parameters, GPU and driver.
func GroupTitle(g proto.Group) string {
	job := g.Workload.String() + Prefixed(" with ", variant.Describe(g.Workload))
	title := fmt.Sprintf("%s on %s, driver %s", job, NameOr(g.GPU), NameOr(g.Driver))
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
