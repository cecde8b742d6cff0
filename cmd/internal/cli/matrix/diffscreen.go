package matrix

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Without --explain, a comparison shows at most so many cells, and remarks on what it could not compare.
const (
	mostDiffRows = 24
	mostCaveats  = 3
)

// findClient returns the client of the fleet that has both sides of a plan's comparisons, or nil.
func findClient(plan diffPlan) *api.Client {
	sides := plan.pairs[0]
	if sides[0].client == nil {
		return nil
	}
	return sides[1].client
}

// writeDiffScreen writes a comparison for a terminal: what to do, whether that can be trusted, and the cells.
func (a *app) writeDiffScreen(ctx context.Context, d diff.Document, plan diffPlan, explain bool) {
	w := a.Out
	writeLines(w, []string{d.Title(), d.Report.Conclusion})
	reasons := writeDiffTrust(ctx, w, d, plan, explain)
	writeLimits(w, d, explain)
	for _, section := range d.Report.Sections {
		isDetail := section.Kind == diff.SectionHosts && !explain
		isSaid := section.Kind == diff.SectionNotCovered && reasons.Has(warning.NotCovered)
		if !isDetail && !isSaid {
			writeSection(w, section)
		}
	}
	if explain {
		writeStatistics(w, d)
		return
	}
	if d.Report.Action == diff.ActionUnknown || d.Verdict == proto.VerdictNeedMore {
		writeSection(w, diff.Section{Title: "What is not sure", Lines: listFirstCaveats(d)})
	}
	fmt.Fprintln(w, "\nAdd --explain for the hosts, the dates and the statistics.")
}

// writeDiffTrust says whether the fleet's quotas for the later side can be trusted, and returns their reasons.
func writeDiffTrust(ctx context.Context, w io.Writer, d diff.Document, plan diffPlan, explain bool) warning.List {
	client := findClient(plan)
	if client == nil {
		fmt.Fprintln(w, "Trusted: not known, because no fleet was asked.")
		return nil
	}
	cells := listLaterCells(d)
	if len(cells) == 0 {
		return nil
	}
	quotas := askQuotas(ctx, client, cells)
	trust := quotas.collectTrust(cells, explain)
	trust.HasTrustedRows = false // the table does not mark them
	trust.AddOrigin(laterOrigin(d), d.After.Driver)
	label, verdict := trust.Verdict()
	verdict += "."
	if quotas.problem != nil && trust.Reasons.Trusted() {
		label = "Trusted"
		verdict = fmt.Sprintf("not known, because the fleet gave no quota for some cells: %v", quotas.problem)
	}
	line := label + ": " + verdict
	// An earlier report's amounts are not those that the fleet has just called trusted.
	isPartial := isInDoubt(plan.standing) || d.Report.Earlier
	if isPartial && trust.Reasons.Trusted() {
		line = onlyOwnStack
	}
	cli.WriteText(w, "", line)
	trust.Reasons = trust.Reasons.Without(warning.Simulated) // the report has its own note
	trust.WriteReasons(w, w)
	return trust.Reasons
}

// listLaterCells returns the later side's cells that have a cap and a reserve in the report.
func listLaterCells(d diff.Document) (cells []proto.CellReport) {
	hasLimit := map[proto.CellID]bool{}
	for _, l := range d.Report.Limits {
		hasLimit[l.ID] = true
	}
	for _, c := range lists.Keep(d.Cells, func(c diff.Cell) bool { return hasLimit[c.After] }) {
		cells = append(cells, proto.CellReport{
			ID: c.After, Workload: c.Workload, SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: c.Env,
			GPU: d.After.GPU, Driver: d.After.Driver, QuotaKind: d.Basis.QuotaKind, Origin: laterOrigin(d),
		})
	}
	return cells
}

func laterOrigin(d diff.Document) proto.Origin {
	if d.Report.Forecast {
		return proto.OriginSimulated
	}
	return d.Basis.Origin
}

// writeLimits writes the caps and reserves, and the notes that explain them.
func writeLimits(w io.Writer, d diff.Document, explain bool) {
	envs := diffEnvironments(d)
	if rows := d.Report.Table(); len(rows) > 1 {
		for i, name := range rows[0] {
			rows[0][i] = strings.Replace(strings.ToUpper(name), "MIB", "MiB", 1)
		}
		shown := rows
		if !explain {
			shown = rows[:min(len(rows), 1+mostDiffRows)]
		}
		fmt.Fprintln(w)
		writeRows(w, shown, envs)
		if more := len(rows) - len(shown); more > 0 {
			fmt.Fprintf(w, "... and %s; --explain lists all.\n", lists.Counted(more, "more cell"))
		}
	}
	for i, env := range envs {
		cli.WriteText(w, "", fmt.Sprintf("env %d stands for %s.", i+1, env))
	}
	writeLines(w, d.Report.Notes)
}

func writeSection(w io.Writer, section diff.Section) {
	if len(section.Lines) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n", section.Title)
	for _, line := range section.Lines {
		cli.WriteText(w, "  ", line)
	}
}

func listFirstCaveats(d diff.Document) []string {
	caveats := d.Caveats()
	if more := len(caveats) - mostCaveats; more > 0 {
		caveats = append(caveats[:mostCaveats], "and "+lists.Counted(more, "more note"))
	}
	if d.Verdict == proto.VerdictNeedMore {
		caveats = slices.Insert(caveats, 0, "The comparison is inconclusive.")
	}
	if d.Verdict == proto.VerdictNeedMore && len(d.Repeat) > 0 {
		caveats = append(caveats, "In a fleet, --repeat runs these cells again.")
	}
	return caveats
}
