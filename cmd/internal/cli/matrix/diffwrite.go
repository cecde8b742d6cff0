package matrix

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// writeDiffStanding writes what comes before the reports. Beside JSON or CSV, it is only a warning.
func (a *app) writeDiffStanding(f diffFlags, s *api.Standing) {
	isForPrograms := a.JSON || f.format == "json" || f.format == "csv"
	switch {
	case isForPrograms && isInDoubt(s):
		writeStanding(a.Err, s)
	case isForPrograms:
	case f.format == "markdown":
		writeStandingAsMarkdown(a.Out, s)
	default:
		writeStanding(a.Out, s)
	}
}

// writeDiffs writes comparisons in the format that the flags ask for. As text, several get an overview, and each
// a heading with its GPU model.
func (a *app) writeDiffs(ctx context.Context, f diffFlags, docs []diff.Document, plan diffPlan) error {
	write := func(d diff.Document) { a.writeDiffScreen(ctx, d, plan, f.explain) }
	heading := "== "
	text := cli.Wrapped
	switch {
	case a.JSON || f.format == "json":
		return a.diffJSON(docs, plan.standing)
	case f.format == "csv":
		return a.diffCSV(docs)
	case f.format == "markdown":
		write, heading, text = a.diffMarkdown, "# ", markdownCell
	}
	if len(docs) == 1 {
		write(docs[0])
		return nil
	}
	hasOneForEachModel := len(distinct(docs, func(d diff.Document) string { return d.After.GPU })) == len(docs)
	name := func(d diff.Document) string {
		if hasOneForEachModel {
			return diff.ShortGPU(d.After.GPU)
		}
		return diff.ShortGPU(d.After.GPU) + ", driver " + d.After.Driver
	}
	for _, d := range docs {
		fmt.Fprintln(a.Out, text("- "+name(d)+": "+d.Report.Conclusion))
	}
	for _, d := range docs {
		fmt.Fprintf(a.Out, "\n%s%s\n\n", heading, text(name(d)))
		write(d)
	}
	return nil
}

func (a *app) diffJSON(docs []diff.Document, standing *api.Standing) error {
	return cli.WriteJSON(a.Out, struct {
		diff.Document
		Others   []diff.Document `json:"others,omitempty"`
		Standing *api.Standing   `json:"standing,omitempty"`
	}{docs[0], docs[1:], standing})
}

// diffCSV writes one table. For several comparisons, two more columns tell them apart.
func (a *app) diffCSV(docs []diff.Document) error {
	rows := docs[0].Values()
	if len(docs) > 1 {
		rows = [][]string{append(rows[0], "gpu", "driver")}
		for _, d := range docs {
			for _, row := range d.Values()[1:] {
				rows = append(rows, append(row, d.After.GPU, d.After.Driver))
			}
		}
	}
	return csv.NewWriter(a.Out).WriteAll(rows)
}

// writeStatistics writes the verdict, and the statistics of every term and cell.
func writeStatistics(w io.Writer, d diff.Document) {
	writeSection(w, diff.Section{Title: "Statistics", Lines: []string{d.VerdictLine()}})
	envs := diffEnvironments(d)
	writeTable := func(header []string, rows [][]string) {
		if len(rows) > 0 {
			fmt.Fprintln(w)
			writeRows(w, slices.Insert(rows, 0, header), envs)
		}
	}
	writeTable(termHeader(), termRows(d))
	writeTable([]string{"CELL", "VERDICT", "BOUNDARY", "ALLOCATED", "RESERVED", "PROCESS", "FITS OLD BOUNDARY"}, lists.Map(d.Cells, cellRow))
	fmt.Fprintln(w)
	cli.WriteNotes(w, "", "", append(d.Caveats(), "correction for multiple comparisons: "+d.Basis.Correction, diffLegend))
}

// writeRows writes a table whose first column has numbers in the place of environments.
func writeRows(w io.Writer, rows [][]string, envs []string) {
	t := cli.NewTable(w)
	for _, row := range rows {
		row[0] = withoutEnvironment(row[0], envs)
		t.Row(row...)
	}
	t.Flush()
}

const diffLegend = "ALLOCATED, RESERVED and PROCESS are peaks without a cap, with the change in brackets. " +
	"BL, BL2 and BL3 are the activations that grow with length, its square and its cube; slack is reserved but unused; " +
	"context and modules are the CUDA context and its loaded kernels."

// diffEnvironments are those of the cells that set something, in their order.
func diffEnvironments(d diff.Document) []string {
	return distinct(d.Cells, func(c diff.Cell) string { return proto.EnvString(c.Env) })
}

// withoutEnvironment is a name whose environment has a number in its place.
func withoutEnvironment(name string, envs []string) string {
	for i, env := range envs {
		if short, ok := strings.CutSuffix(name, " "+env); ok {
			return fmt.Sprintf("%s env %d", short, i+1)
		}
	}
	return name
}

// diffMarkdown is the report for a change ticket. Its statistics list only the terms that explain the verdict.
func (a *app) diffMarkdown(d diff.Document) {
	w, r := a.Out, d.Report
	list := func(lines []string) {
		fmt.Fprintln(w)
		for _, line := range lines {
			fmt.Fprintf(w, "- %s\n", markdownCell(line))
		}
	}
	fmt.Fprintf(w, "## %s\n\n**%s**\n", markdownCell(d.Title()), markdownCell(r.Conclusion))
	rows := r.Table()
	markdownTable(w, rows[0], rows[1:])
	list(r.Notes)
	for _, section := range append(slices.Clip(r.Sections), diff.Section{Title: "Statistics", Lines: append([]string{d.VerdictLine()}, d.Caveats()...)}) {
		fmt.Fprintf(w, "\n### %s\n", section.Title)
		list(section.Lines)
	}
	otherVerdict := func(row []string) bool { return row[2] != diff.Reword(d.Verdict) || d.Verdict == proto.VerdictSame }
	markdownTable(w, termHeader(), slices.DeleteFunc(termRows(d), otherVerdict))
}

func markdownTable(w io.Writer, header []string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w)
	line := func(cells []string) {
		for i, c := range cells {
			cells[i] = cmp.Or(markdownCell(c), "-")
		}
		fmt.Fprintf(w, "| %s |\n", strings.Join(cells, " | "))
	}
	line(header)
	fmt.Fprintf(w, "|%s\n", strings.Repeat("---|", len(header)))
	for _, row := range rows {
		line(row)
	}
}

// markdownCell keeps text from being read as markup.
func markdownCell(text string) string {
	return strings.NewReplacer(`\`, `\\`, "|", `\|`, "\n", " ", "\r", " ", "*", `\*`, "_", `\_`, "`", "\\`", "[", `\[`, "]", `\]`,
		"~", `\~`, "$", `\$`, "&", "&amp;", "<", "&lt;").Replace(text)
}

func termHeader() []string { return []string{"GROUP", "TERM", "VERDICT", "CHANGE", "INTERVAL", "P"} }

// termRows are the terms of all groups.
func termRows(d diff.Document) [][]string {
	var rows [][]string
	for _, g := range d.Groups {
		name := cli.GroupName(proto.Group{Workload: g.Workload, ChunkSize: g.ChunkSize, Env: g.Env}) + " " + g.Variant
		for _, t := range g.Terms {
			term := t.Term
			if t.SeqLen > 0 {
				term += fmt.Sprintf(" at L%d B%d", t.SeqLen, t.Batch)
			}
			rows = append(rows, []string{strings.Join(strings.Fields(name), " "), term, diff.Reword(t.Verdict), diff.Signed(proto.Bytes(t.Diff)), interval(t.Change), chance(t.P)})
		}
	}
	return rows
}

// chance is a probability for people.
func chance(p float64) string {
	if p < 0.0001 {
		return "<0.0001"
	}
	return fmt.Sprintf("%.2g", p)
}

// interval is a change's interval for people.
func interval(c fit.Change) string {
	if c.Lo <= -1<<60 || c.Hi >= 1<<60 {
		return "unknown"
	}
	return diff.Signed(proto.Bytes(c.Lo)) + " .. " + diff.Signed(proto.Bytes(c.Hi))
}

// cellRow is a cell's verdict and what each measure came to.
func cellRow(c diff.Cell) []string {
	row := []string{c.Name(), diff.Reword(c.Verdict)}
	for _, name := range []string{"boundary", "allocated", "reserved", "process"} {
		text := ""
		for _, m := range c.Measures {
			if m.Name == name {
				text = fmt.Sprintf("%s (%s)", cli.MiB(m.After), diff.Signed(m.After-m.Before))
			}
		}
		row = append(row, text)
	}
	fits := ""
	if c.Job != nil {
		fits = map[bool]string{true: "yes", false: "no"}[c.Job.FitsOldQuota]
	}
	return append(row, fits)
}
