package matrix

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// cellTables shows a sweep's cells with their quotas, in one table for each GPU model and driver.
type cellTables struct {
	report  proto.Report
	quotas  cellQuotas
	names   settingNames
	explain bool
}

func (t cellTables) write(w io.Writer) {
	byGPU := lists.Group(t.report.Cells, func(c proto.CellReport) string { return c.GPU })
	for _, ofGPU := range byGPU {
		tables := lists.Group(ofGPU, func(c proto.CellReport) string { return c.Driver })
		for len(tables) > 0 {
			fmt.Fprintln(w)
			t.writeTable(w, tables[0])
			tables = t.writeLikeDrivers(w, tables[0], tables[1:])
		}
	}
	fmt.Fprintln(w)
	for _, env := range t.names.envs {
		cli.WriteText(w, "", fmt.Sprintf("%s stands for %s.", t.names.nameEnv(env), env))
	}
	for _, params := range t.names.longVariants {
		cli.WriteText(w, "", fmt.Sprintf("%s stands for %s.", t.names.nameVariant(params), params))
	}
	fmt.Fprintln(w, prose.Wrap(t.describeColumns(), cli.TextWidth))
}

func (t cellTables) describeColumns() string {
	text := "Ask your scheduler for the reserve, and limit PyTorch to the cap. " + t.defineBoundary()
	hasMoved := func(c proto.CellReport) bool {
		r, hasAnswer := t.quotas.byCell[c.ID]
		return hasAnswer && r.Boundary != t.boundaryOf(c)
	}
	if slices.ContainsFunc(t.report.Cells, hasMoved) {
		text += " The boundaries are this sweep's, while the caps and reserves follow all that the fleet knows now."
	}
	return text
}

func (t cellTables) defineBoundary() string {
	limit := "cap"
	limitsProcess := func(c proto.CellReport) bool { return c.QuotaKind != proto.QuotaAllocator }
	if slices.ContainsFunc(t.report.Cells, limitsProcess) {
		limit = "limit on the whole process"
	}
	varies := func(c proto.CellReport) bool { return t.quotas.byCell[c.ID].WarningList().SaysJobVaries() }
	if slices.ContainsFunc(t.report.Cells, varies) {
		return "The boundary is a " + limit + " without a safety margin. The job varies, so some runs may need more."
	}
	return "The boundary is the smallest " + limit + " from which the job always fits; it has no safety margin."
}

func (t cellTables) writeTable(w io.Writer, cells []proto.CellReport) {
	first := cells[0]
	job := variant.NamesOf(t.report.Cells, workloadOf).Common(first.Workload)
	cli.WriteText(w, "", "Quotas for "+cli.DescribeTarget(job, first.GPU, first.Driver))
	hidden := map[string]bool{"SETTINGS": !slices.ContainsFunc(cells, hasSettings)}
	writeRows := func(header []string, listValues func(proto.CellReport) []string) {
		rows := [][]string{append([]string{"  LENGTH", "BATCH", "SETTINGS"}, header...)}
		for _, c := range cells {
			row := []string{fmt.Sprint("  ", c.SeqLen), fmt.Sprint(c.Batch), t.names.name(c)}
			rows = append(rows, append(row, listValues(c)...))
		}
		writeColumns(w, rows, hidden)
	}
	writeRows([]string{"BOUNDARY", "CAP", "RESERVE", "STATE"}, func(c proto.CellReport) []string {
		r := t.quotas.byCell[c.ID]
		return []string{t.describeBoundary(c), cli.MiB(r.AllocatorCap), cli.MiB(r.Reserve), t.describeState(c)}
	})
	if t.explain {
		fmt.Fprintln(w)
		writeRows([]string{"NO-RETRY", "FAIL BANDS", "UNCAPPED PEAK", "TESTS", "SECONDS"}, listDetails)
	}
}

func (t cellTables) describeBoundary(c proto.CellReport) string {
	if c.AtMost {
		return "at most " + cli.MiB(t.boundaryOf(c))
	}
	return cli.MiB(t.boundaryOf(c))
}

// boundaryOf returns a cell's boundary. One that is only an upper bound gives way to a lower one behind its cap,
// and what a memory model has predicted to what today's says.
func (t cellTables) boundaryOf(c proto.CellReport) proto.Bytes {
	r := t.quotas.byCell[c.ID]
	isOnlyModelled := c.State == proto.CellPredicted && c.PredictedFrom == proto.FromProgram
	switch {
	case c.AtMost && r.Boundary > 0:
		return min(r.Boundary, c.Boundary.Boundary)
	case isOnlyModelled && r.Basis == answer.BasisProgram:
		return r.Boundary
	}
	return c.Boundary.Boundary
}

func listDetails(c proto.CellReport) []string {
	var failBands, seconds string
	if c.Boundary.Boundary > 0 {
		failBands = cli.ShortBands(c.Boundary)
	}
	if c.ForwardSeconds > 0 {
		seconds = fmt.Sprintf("%.2f", c.ForwardSeconds)
	}
	return []string{cli.MiB(c.NoRetry), failBands, cli.MiB(c.PeakReserved), fmt.Sprint(c.Probes), seconds}
}

// describeState returns a cell's state, and what speaks against its quota. A queued cell is shown as waiting if no
// agent could take it.
func (t cellTables) describeState(c proto.CellReport) string {
	lacksAgent := func(w proto.Wait) bool {
		isAboutAgents := w.Reason == proto.WaitNoAgent || w.Reason == proto.WaitNoWorkingAgent
		return isAboutAgents && w.GPU == c.GPU && w.Driver == c.Driver
	}
	if c.State == proto.CellRunning && slices.ContainsFunc(t.report.Waits, lacksAgent) {
		return "waiting"
	}
	state := wording.CellProgress(c)
	if t.explain && !c.Queued {
		state = string(c.State)
	}
	r, hasAnswer := t.quotas.byCell[c.ID]
	if hasAnswer && r.OverCard() {
		state += ", too large for the card"
	}
	if hasAnswer && !r.WarningList().Trusted() {
		state += ", not trusted"
	}
	return state
}

// writeLikeDrivers writes a sentence for each of the other tables that one can stand for, and returns the rest.
func (t cellTables) writeLikeDrivers(
	w io.Writer, shown []proto.CellReport, others [][]proto.CellReport,
) (rest [][]proto.CellReport) {
	for _, other := range others {
		more, isAlike := t.compareReserves(shown, other)
		if t.explain || !isAlike {
			rest = append(rest, other)
			continue
		}
		cli.WriteText(w, "  ", fmt.Sprintf("On driver %s, %s", other[0].Driver, cli.DescribeOtherReserve(more)))
	}
	return rest
}

// compareReserves reports whether two tables have quotas in all rows, and differ only by one amount in the reserves.
func (t cellTables) compareReserves(shown, other []proto.CellReport) (more proto.Bytes, isAlike bool) {
	more = t.quotas.byCell[other[0].ID].Reserve - t.quotas.byCell[shown[0].ID].Reserve
	describe := func(c proto.CellReport, added proto.Bytes) string {
		r := t.quotas.byCell[c.ID]
		return fmt.Sprintln(c.SeqLen, c.Batch, t.names.name(c), t.describeBoundary(c),
			int64(r.AllocatorCap), int64(r.Reserve+added), t.describeState(c))
	}
	return more, slices.EqualFunc(shown, other, func(a, b proto.CellReport) bool {
		return t.quotas.byCell[a.ID].Reserve > 0 && describe(a, more) == describe(b, 0)
	})
}

// settingNames gives a sweep's settings names that fit a column.
type settingNames struct {
	// envs are the environments that set something, in the order of the cells.
	envs []string
	// longVariants are the combinations of parameters that do not fit, in the same order.
	longVariants []string
}

func workloadOf(c proto.CellReport) proto.Workload { return c.Workload }

func hasSettings(c proto.CellReport) bool {
	return len(c.Env) > 0 || c.ChunkSize > 0 || c.Variant != ""
}

// longestVariantName leaves room for two or three parameters.
const longestVariantName = 44

// nameVariant returns a number for a combination of parameters that is long.
func (n settingNames) nameVariant(params string) string {
	if at := slices.Index(n.longVariants, params); at >= 0 {
		return fmt.Sprintf("params %d", at+1)
	}
	return cli.OneLine(params)
}

// longestEnvName leaves room for expandable_segments:True.
const longestEnvName = 24

// nameEnv returns the allocator's setting if that is all of an environment and is short, and else a number.
func (n settingNames) nameEnv(env string) string {
	value, isOfAllocator := strings.CutPrefix(env, allocator.EnvConf+"=")
	if isOfAllocator && len(value) <= longestEnvName && !strings.Contains(value, "=") {
		return cli.OneLine(value)
	}
	return fmt.Sprintf("env %d", 1+slices.Index(n.envs, env))
}

func (n settingNames) name(c proto.CellReport) string {
	parts := lists.AddNew(nil, n.nameVariant(c.Variant))
	if len(c.Env) > 0 {
		parts = append(parts, n.nameEnv(proto.EnvString(c.Env)))
	}
	if c.ChunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk size %d", c.ChunkSize))
	}
	if len(parts) == 0 {
		return "default"
	}
	return strings.Join(parts, ", ")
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
