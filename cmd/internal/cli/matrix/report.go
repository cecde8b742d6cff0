package matrix

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// printStatus writes a sweep's status: its document, or a table and the coefficients. Unless allColumns is set, it
// has only states, boundaries and the formulas for the first settings. Failed cells make the exit code 3 once the
// sweep is done.
func (a *app) printStatus(r proto.Report, allColumns bool) error {
	if err := a.Show(r, func(w io.Writer) { a.writeStatus(w, r, allColumns) }); err != nil {
		return err
	}
	if r.State != "running" && r.Counts.Failed > 0 {
		return &exitcode.Error{Code: exitcode.Partial, Err: fmt.Errorf("%d of %d cells failed; the reasons are in the status", r.Counts.Failed, r.Counts.Total)}
	}
	return nil
}

// writeStatus shows first how far the sweep is and what keeps it from its end,
// as the cells of a large one take more than a screen.
func (a *app) writeStatus(w io.Writer, r proto.Report, allColumns bool) {
	head := append(reportHead(r, describePace(r)), describeRolloutState(r)...)
	fmt.Fprintln(w, statustext.Fold(strings.Join(head, "\n")))
	fmt.Fprintln(w)
	cellTable(w, r, allColumns)
	a.writeFormulas(w, r, allColumns)
	writeComparisons(w, r)
}

func (a *app) writeFormulas(w io.Writer, r proto.Report, allColumns bool) {
	more := cli.WriteSweepFormulas(w, r, allColumns)
	if more == 0 {
		return
	}
	how := "add --json, or run fleetctl coefficients get"
	if a.fleetStops {
		how = "repeat the command with --json or --stay"
	}
	fmt.Fprintf(w, "For the formulas of %s, %s.\n", cli.Counted(more, "more group"), how)
}

// reportHead is where a sweep stands, a line each: the counts, the pace, whose
// numbers these are, and why cells failed.
func reportHead(r proto.Report, pace string) []string {
	c := r.Counts
	head := fmt.Sprintf("%s (%s): %s, %d of %d cells settled", r.Matrix.ID, r.Origin, r.State, c.Settled()-c.Cancelled, c.Total)
	if c.Cancelled > 0 {
		head += fmt.Sprintf(", %d cancelled", c.Cancelled)
	}
	if r.State == "running" && c.Total > 0 {
		head += fmt.Sprintf(" (%d %%), %d queued or running, %d pending", 100*c.Settled()/c.Total, c.Running, c.Pending)
	}
	lines := []string{head + fmt.Sprintf(", %d failed", c.Failed) + cli.Prefixed("; submitted by ", r.By)}
	lines = lists.AddNew(lines, pace)
	if checks := r.Checks; checks.Runs > 0 && len(r.Cells) > 0 {
		line := fmt.Sprintf("%s at sizes outside the matrix, %d missed", cli.Counted(checks.Runs, "check run"), checks.Misses)
		if checks.Misses > 0 {
			line += " and corrected the formulas"
		}
		if checks.Unusable > 0 {
			line += fmt.Sprintf(", %d tested nothing", checks.Unusable)
		}
		lines = append(lines, line)
	}
	for _, gpu := range diff.GPUs(r) {
		cells := diff.OnGPU(r, gpu).Cells
		cell, all, noun := cells[0], drivers(cells), "driver "
		if len(all) > 1 {
			noun = "drivers "
		}
		lines = append(lines, cli.Wrapped(fmt.Sprintf("%s on %s, %s, %s quotas", cell.Workload, cell.GPU, noun+strings.Join(all, ", "), cell.QuotaKind)))
	}
	for i, env := range environments(r.Cells) {
		lines = append(lines, fmt.Sprintf("env %d: %s", i+1, env))
	}
	lines = append(lines, lists.Map(r.ExtraRuns, describeExtraRuns)...)
	return append(lines, reasons(r.Cells)...)
}

// describeExtraRuns says why some cells need more recordings than usual, and how many.
func describeExtraRuns(extra proto.ExtraRuns) string {
	count := "took " + cli.Counted(extra.Recordings, "recording")
	if extra.Left > 0 {
		count = "need up to " + cli.Counted(extra.Left, "more recording")
	}
	return cli.Wrapped(fmt.Sprintf("%s %s: %s", extra.Cells, count, extra.Reason))
}

// reasons groups the cells that say something of themselves by what it is.
func reasons(cells []proto.CellReport) (lines []string) {
	const named = 3
	where := stackNamer(cells)
	for _, group := range lists.Group(cells, func(c proto.CellReport) string { return string(c.State) + ": " + c.Reason }) {
		if group[0].Reason == "" {
			continue
		}
		places := lists.Map(group, func(c proto.CellReport) string { return cli.CellPlace(c) + " " + where(c) })
		lines = append(lines, cli.Wrapped(fmt.Sprintf("%s: %s: %s", lists.JoinFirst(places, named), group[0].State, group[0].Reason)))
	}
	return lines
}

// stackNamer returns a function that names a cell's driver and, if these cells have several, its GPU model.
func stackNamer(cells []proto.CellReport) func(proto.CellReport) string {
	if len(diff.GPUs(proto.Report{Cells: cells})) < 2 {
		return func(c proto.CellReport) string { return c.Driver }
	}
	return func(c proto.CellReport) string { return diff.ShortGPU(c.GPU) + " " + c.Driver }
}

// environments are those of a sweep that set something, in the cells' order. A
// table names them by their number, as one alone can fill half a line.
func environments(cells []proto.CellReport) []string {
	return distinct(cells, func(c proto.CellReport) string { return proto.EnvString(c.Env) })
}

func drivers(cells []proto.CellReport) []string {
	return distinct(cells, func(c proto.CellReport) string { return c.Driver })
}

// distinct returns each text of the items once, in their order, without the empty one.
func distinct[T any](items []T, text func(T) string) []string {
	return lists.AddNew(nil, lists.Map(items, text)...)
}

// describeState returns a cell's state. The registry calls a cell running once its task is
// queued; without an agent to take it, it is shown as waiting.
func describeState(c proto.CellReport, waits []proto.Wait) string {
	lacksAgent := func(w proto.Wait) bool {
		return (w.Reason == proto.WaitNoAgent || w.Reason == proto.WaitNoWorkingAgent) && w.GPU == c.GPU && w.Driver == c.Driver
	}
	if c.State == proto.CellRunning && slices.ContainsFunc(waits, lacksAgent) {
		return "waiting"
	}
	return string(c.State)
}

// cellTable shows each cell on a line; a column that says the same everywhere is
// in the head instead.
func cellTable(w io.Writer, r proto.Report, allColumns bool) {
	envs := environments(r.Cells)
	hidden := map[string]bool{"GPU": len(diff.GPUs(r)) < 2, "ENV": len(envs) == 0, "DRIVER": len(drivers(r.Cells)) < 2}
	details := []string{"NO-RETRY", "FAIL BANDS", "RESERVED", "TESTS", "FORWARD S"}
	for _, name := range details {
		hidden[name] = !allColumns
	}
	rows := [][]string{append([]string{"CELL", "GPU", "ENV", "DRIVER", "STATE", "BOUNDARY"}, details...)}
	for _, c := range r.Cells {
		env, failBands, forward := "", "", ""
		if c.ForwardSeconds > 0 {
			forward = fmt.Sprintf("%.2f", c.ForwardSeconds)
		}
		if i := slices.Index(envs, proto.EnvString(c.Env)); i >= 0 {
			env = fmt.Sprint(i + 1)
		}
		if c.Boundary.Boundary > 0 {
			failBands = cli.ShortBands(c.Boundary)
		}
		boundary := cli.MiB(c.Boundary.Boundary)
		if c.AtMost {
			boundary = "at most " + boundary
		}
		rows = append(rows, []string{cli.CellPlace(c), diff.ShortGPU(c.GPU), env, c.Driver, describeState(c, r.Waits),
			boundary, cli.MiB(c.NoRetry), failBands, cli.MiB(c.PeakReserved), fmt.Sprint(c.Probes), forward})
	}
	if !allColumns && !hidden["DRIVER"] {
		rows = mergeDrivers(rows, r.Cells)
	}
	writeColumns(w, rows, hidden)
}

// mergeDrivers makes one row of a cell's rows if its state and boundary are the same under all of the
// sweep's drivers. rows are a header, and then one row for each of the cells.
func mergeDrivers(rows [][]string, cells []proto.CellReport) [][]string {
	gpu := slices.Index(rows[0], "GPU")
	driver := slices.Index(rows[0], "DRIVER")
	boundary := slices.Index(rows[0], "BOUNDARY")
	withoutDriver := func(row []string) string {
		return strings.Join(slices.Concat(row[:driver], row[driver+1:boundary+1]), "\t")
	}
	driversOf := map[string]int{}
	for _, ofGPU := range lists.Group(cells, func(c proto.CellReport) string { return c.GPU }) {
		driversOf[diff.ShortGPU(ofGPU[0].GPU)] = len(drivers(ofGPU))
	}
	merged := [][]string{rows[0]}
	for _, same := range lists.Group(rows[1:], withoutDriver) {
		covered := len(lists.Distinct(same, func(row []string) string { return row[driver] }))
		if covered > 1 && covered == driversOf[same[0][gpu]] {
			same[0][driver] = "all"
			same = same[:1]
		}
		merged = append(merged, same...)
	}
	return merged
}

// writeColumns writes a table without the columns that are hidden by their names, which are its first row.
func writeColumns(w io.Writer, rows [][]string, hidden map[string]bool) {
	t := cli.NewTable(w)
	for _, row := range rows {
		var shown []string
		for i, name := range rows[0] {
			if !hidden[name] {
				shown = append(shown, row[i])
			}
		}
		t.Row(shown...)
	}
	t.Flush()
}
