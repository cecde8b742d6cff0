package matrix

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepDetails is what --explain adds to the commands that show a sweep.
const sweepDetails = "each cell's runs and peak, and the formulas of all settings"

// sweepStatus is what `matrix status --json` prints.
type sweepStatus struct {
	proto.Report
	Standing *api.Standing `json:"standing,omitempty"`
}

// printStatus writes a sweep's status. Failed cells make the exit code 3 once the sweep is done.
func (a *app) printStatus(ctx context.Context, client *api.Client, r proto.Report) error {
	status := sweepStatus{r, askStanding(ctx, client, r)}
	err := a.Show(status, func(w io.Writer) {
		a.writeStatus(w, status, askQuotas(ctx, client, lists.Keep(a.chooseCells(r), hasBoundary)))
	})
	if err != nil || r.State == registry.SweepRunning || r.Counts.Failed == 0 {
		return err
	}
	err = fmt.Errorf("%d of %d cells failed; the reasons are in the status", r.Counts.Failed, r.Counts.Total)
	return &exitcode.Error{Code: exitcode.Partial, Err: err}
}

func hasBoundary(c proto.CellReport) bool { return c.Boundary.Boundary > 0 }

// chooseCells returns the cells that the table shows. Each takes a question, so of a large sweep they are a sample.
func (a *app) chooseCells(r proto.Report) []proto.CellReport {
	if a.explain || len(r.Cells)+r.Omitted.Cells <= proto.MostRows {
		return r.Cells
	}
	return lists.Map(proto.SampleCells(r.Cells), func(i int) proto.CellReport { return r.Cells[i] })
}

// writeCells writes the table, and says if it leaves cells out.
func (a *app) writeCells(w io.Writer, r proto.Report, quotas cellQuotas) {
	all := r.Cells
	r.Cells = a.chooseCells(r)
	cellTables{report: r, quotas: quotas, names: nameSettings(all), explain: a.explain}.write(w)
	if total := len(all) + r.Omitted.Cells; len(r.Cells) < total {
		const form = "The table, and what is said above of its trust, covers %d of the %d cells. " +
			"--explain or --json shows them all."
		cli.WriteText(w, "", fmt.Sprintf(form, len(r.Cells), total))
	}
}

// writeStatus shows first where the matrix stands, how far the sweep is and whether it can be trusted, as the cells of
// a large one take more than a screen.
func (a *app) writeStatus(w io.Writer, status sweepStatus, quotas cellQuotas) {
	r := status.Report
	formulas, more := cli.ChooseSweepFormulas(r, a.explain)
	if quotas.collectTrust(r.Cells, false).Reasons.Has(warning.NotCovered) {
		formulas = formulas.InDoubt() // a sweep's formulas do not name the GPUs that they miss
	}
	writeStanding(w, status.Standing)
	writeLines(w, lists.AddNew(nil, describeResult(r), describeOutlook(r, a.explain)))
	a.writeTrust(w, status, quotas, formulas)
	writeLines(w, describeCells(r, a.explain))
	writeLines(w, describeRolloutState(r, a.explain))
	if len(r.Cells) > 0 {
		a.writeCells(w, r, quotas)
	}
	if len(r.Missing) > 0 && r.State != registry.SweepRunning {
		fmt.Fprintln(w)
		writeLines(w, cli.DescribeMissing(r))
	}
	formulas.Write(w)
	if more > 0 {
		how := "run fleetctl coefficients get"
		if r.Origin == proto.OriginSimulated {
			how += " --origin simulated"
		}
		if a.fleetStops {
			how = "repeat the command with --explain or --stay"
		}
		fmt.Fprintf(w, "For the formulas of the other settings, %s.\n", how)
	}
	if len(quotas.byCell) > 0 || formulas.HasRows() {
		fmt.Fprintln(w)
		groupOf := func(c proto.CellReport) proto.Group {
			return proto.Group{Workload: c.Workload, ChunkSize: c.ChunkSize}
		}
		cli.WriteAssumptions(w, lists.Map(r.Cells, groupOf), r.Origin, true)
	}
	writeComparisons(w, r)
}

func writeLines(w io.Writer, lines []string) {
	for _, line := range lines {
		cli.WriteText(w, "", line)
	}
}

func (a *app) writeTrust(w io.Writer, status sweepStatus, quotas cellQuotas, formulas cli.Formulas) {
	r := status.Report
	trust := quotas.collectTrust(r.Cells, a.explain)
	formulas.AddTrust(&trust)
	addHabits(&trust, r)
	for _, driver := range drivers(r.Cells) {
		trust.AddOrigin(r.Origin, driver)
	}
	switch {
	case len(quotas.byCell) == 0 && !formulas.HasRows():
		trust.WriteReasons(w, w)
	case isInDoubt(status.Standing) && trust.Reasons.Trusted():
		cli.WriteText(w, "", onlyOwnStack)
		trust.WriteReasons(w, w)
	case isInDoubt(status.Standing): // which has given the verdict
		trust.WriteReasons(w, w)
	default:
		trust.Write(w, w)
	}
	if quotas.problem != nil {
		const form = "Note: some cells lack their cap and reserve here, so ask fleetctl quota recommend for those: %v"
		cli.WriteText(w, "", fmt.Sprintf(form, quotas.problem))
	}
}

// describeResult says in one sentence where a sweep stands.
func describeResult(r proto.Report) string {
	var state string
	switch {
	case r.State == registry.SweepRunning:
		state = "is running"
	case r.IsFitting():
		state = "is fitting its formulas"
	case r.State == registry.SweepCancelled:
		state = "was cancelled"
	default:
		state = "has " + wording.SweepState(r.State, false)
	}
	c := r.Counts
	counts := []string{fmt.Sprintf("%d of %s tested", wording.CountTested(c), lists.Counted(c.Total, "cell"))}
	addCount := func(n int, what string) {
		if n > 0 {
			counts = append(counts, fmt.Sprint(n, " ", what))
		}
	}
	addCount(c.Predicted, "predicted")
	counts = append(counts, fmt.Sprint(c.Failed, " failed"))
	addCount(c.Cancelled, "cancelled")
	addCount(c.Total-c.Settled(), "to go")
	text := fmt.Sprintf("Sweep %s %s: %s", r.Matrix.ID, state, strings.Join(counts, ", "))
	return text + cli.Prefixed("; submitted by ", r.By) + "."
}

// describeCells says why cells have failed, and what else there is to know about them.
func describeCells(r proto.Report, explain bool) []string {
	lines := describeCellReasons(r)
	if explain || r.State == registry.SweepRunning {
		lines = append(lines, lists.Map(r.ExtraRuns, describeExtraRuns)...)
	}
	lines = append(lines, describeCrashedChecks(r, explain)...)
	lines = append(lines, describeJumps(r)...)
	if checks := r.Checks; explain && checks.Runs > 0 {
		const form = "The formulas had %s at other sizes: %d needed more, and %d tested nothing."
		lines = append(lines, fmt.Sprintf(form, lists.Counted(checks.Runs, "test run"), checks.Misses, checks.Unusable))
	}
	if explain && r.RunCount.Total() > 0 {
		lines = append(lines, describeRunCount(r.RunCount))
	}
	if r.FreshBecause != "" {
		lines = append(lines, "The job starts afresh for each run, which takes longer, because "+r.FreshBecause+".")
	}
	return lines
}

// describeExtraRuns says why some cells need more recordings than usual, and how many.
func describeExtraRuns(extra proto.ExtraRuns) string {
	count := "took " + lists.Counted(extra.Recordings, "recording")
	if extra.Left > 0 {
		count = "need up to " + lists.Counted(extra.Left, "more recording")
	}
	return fmt.Sprintf("Note: %s %s: %s", extra.Cells, count, extra.Reason)
}

// describeCellReasons returns one line for all the cells that say the same of themselves.
func describeCellReasons(r proto.Report) (lines []string) {
	const mostNamed = 3
	name := cellNamer(r.Cells)
	withReason := lists.Keep(r.Cells, func(c proto.CellReport) bool { return c.Reason != "" })
	stateAndReason := func(c proto.CellReport) string { return string(c.State) + c.Reason }
	for _, same := range lists.Group(withReason, stateAndReason) {
		count := len(same) + r.Omitted.CountLike(same[0])
		label := "Note on " + lists.Counted(count, "cell")
		if same[0].State == proto.CellFailed {
			label = lists.Counted(count, "cell") + " failed"
		}

		named := same[:min(len(same), mostNamed)]
		names := strings.Join(lists.Map(named, name), ", ")
		if count > len(named) {
			names += fmt.Sprintf(" and %d more", count-len(named))
		}
		reason := strings.Join(strings.Fields(same[0].Reason), " ")
		lines = append(lines, fmt.Sprintf("%s: %s (%s)", label, reason, names))
	}

	if others := r.Omitted.OtherReasons; others > 0 {
		lines = append(lines, "--explain shows the notes and failures of "+lists.Counted(others, "other cell")+".")
	}
	return lines
}

// cellNamer returns a function that names a cell by what can tell it from the others.
func cellNamer(cells []proto.CellReport) func(proto.CellReport) string {
	names := nameSettings(cells)
	hasManyGPUs := len(diff.GPUs(proto.Report{Cells: cells})) > 1
	hasManyDrivers := len(drivers(cells)) > 1
	return func(c proto.CellReport) string {
		name := fmt.Sprintf("length %d at batch %d", c.SeqLen, c.Batch)
		if hasSettings(c) {
			name += " with " + names.name(c)
		}
		if hasManyGPUs {
			name += " on the " + diff.ShortGPU(c.GPU)
		}
		if hasManyDrivers {
			name += " under driver " + c.Driver
		}
		return name
	}
}

func nameSettings(cells []proto.CellReport) settingNames {
	variants := distinct(cells, func(c proto.CellReport) string { return c.Variant })
	return settingNames{
		envs:         distinct(cells, func(c proto.CellReport) string { return proto.EnvString(c.Env) }),
		longVariants: lists.Keep(variants, func(params string) bool { return len(params) > longestVariantName }),
	}
}

func drivers(cells []proto.CellReport) []string {
	return distinct(cells, func(c proto.CellReport) string { return c.Driver })
}

// distinct returns each text of the items once, in their order, without the empty one.
func distinct[T any](items []T, text func(T) string) []string {
	return lists.AddNew(nil, lists.Map(items, text)...)
}
