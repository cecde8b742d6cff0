package web

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/comparison"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// heatSteps is how many shades of memory a heatmap has.
const heatSteps = 8

// sweepData is what the view of a sweep shows.
type sweepData struct {
	Report proto.Report
	// Standing is nil if the sweep belongs to no matrix.
	Standing *standing
	Rollouts []rolloutRow
	Compared []compared
	Grids    []grid
	Formulas []fitted
	Failed   []proto.CellReport
	// Beyond counts the predicted cells that exceed a limit, by their reason.
	Beyond map[string]int
	// MoreFailed is how many failed cells are left out of the list.
	MoreFailed int
	// Part is whether only some lengths are shown, Folded whether rows join several.
	Part, Folded bool
	// Running counts the cells that an agent has, and Waiting the others that have begun.
	Running, Waiting int
	// Least and Most are the ends of the shades.
	Least, Most proto.Bytes
}

// HasUnlistedComparison reports whether the sweep was compared with another, and none of its rollouts leads there.
func (d sweepData) HasUnlistedComparison() bool {
	isOwn := func(one rolloutRow) bool { return one.Sweep.ID == d.Report.Matrix.ID }
	return d.Report.Rollout != nil && d.Report.Rollout.Verdict != nil && !slices.ContainsFunc(d.Rollouts, isOwn)
}

// compared is the comparison of a sweep's settings on one GPU model.
type compared struct {
	proto.SettingsComparison
	comparison.Table
}

// grid is the heatmap of one setting on one card and driver: a row for each length, a column
// for each batch.
type grid struct {
	// GPU and Driver are set on the first grid of each stack.
	GPU, Driver, Name string
	// Change says how the driver differs from the card's oldest one in the sweep.
	Change  string
	Batches []int
	Rows    []gridRow
}

type gridRow struct {
	SeqLen  int
	Through int     // the last length of a row that joins several, else 0
	Cells   []*heat // nil where the matrix has no such cell
}

// heat is one cell of the heatmap.
type heat struct {
	ID    proto.CellID
	State proto.CellState
	// Word is the state for people.
	Word  string
	Bytes proto.Bytes
	Shade int
	// Beyond is whether it is predicted to need more than its card or matrix allows.
	Beyond bool
}

// heatOf has the cell's boundary, or what is predicted of it so far.
func heatOf(c proto.CellReport) *heat {
	h := &heat{ID: c.ID, State: c.State, Beyond: c.State == proto.CellPredicted && c.Reason != ""}
	h.Word = wording.CellProgress(c)
	if c.State != proto.CellFailed {
		h.Bytes = cmp.Or(c.Boundary.Boundary, c.PredictedBytes)
	}
	return h
}

// markOf is a state as one sign, so that it can be told without colour.
func markOf(state proto.CellState) string {
	marks := map[proto.CellState]string{proto.CellCertified: "●", proto.CellPredicted: "○", proto.CellBisected: "◐", proto.CellAdaptive: "≈", proto.CellFailed: "✕", proto.CellCancelled: "–"}
	return cmp.Or(marks[state], "…")
}

func (s *site) sweep(r *http.Request, client *api.Client) (any, error) {
	report, err := client.Sweep(r.Context(), proto.MatrixID(r.PathValue("id")))
	if err != nil {
		return nil, err
	}
	running := len(lists.Keep(report.Cells, func(c proto.CellReport) bool {
		return c.State == proto.CellRunning && !c.Queued
	}))
	from, errFrom := numberField{"from", "from", lengthField().allowed}.require(r.URL.Query(), 1)
	to, errTo := numberField{"to", "to", lengthField().allowed}.require(r.URL.Query(), math.MaxInt)
	if err := cmp.Or(errFrom, errTo); err != nil {
		return nil, err
	}
	all := len(report.Cells)
	report.Cells = slices.DeleteFunc(report.Cells, func(c proto.CellReport) bool { return c.SeqLen < from || c.SeqLen > to })
	d := sweepOf(report)
	d.Running = running
	d.Waiting = max(0, report.Counts.Running-running)
	d.Part = len(report.Cells) < all
	d.Standing, err = askStanding(r, client, report.Matrix.ID)
	if err != nil {
		return nil, err
	}
	if d.Standing != nil {
		d.Standing.isBesideDoubt = slices.ContainsFunc(d.Formulas, func(f fitted) bool { return !f.IsTrusted() })
	}
	rollouts, err := listRollouts(r, client)
	d.Rollouts = lists.Keep(rollouts.Rows, func(one rolloutRow) bool {
		isOfMatrix := one.Sweep.Name == report.Matrix.Name && one.Origin == report.Origin
		isStillDue := one.Open && !one.Earlier
		return one.Sweep.ID == report.Matrix.ID || (isOfMatrix && isStillDue)
	})
	for i := range d.Rollouts {
		d.Rollouts[i].isBesideDoubt = !d.Standing.IsTrusted()
	}
	return d, err
}

func sweepOf(report proto.Report) sweepData {
	d := sweepData{Report: report, Formulas: fittedOf(report.Coefficients), Beyond: map[string]int{}}
	for _, c := range report.Comparison {
		d.Compared = append(d.Compared, compared{c, comparison.Tabulate(c)})
	}
	groups := map[[3]string][]proto.CellReport{}
	for _, c := range report.Cells {
		name := [3]string{c.GPU, c.Driver, gridName(c)}
		groups[name] = append(groups[name], c)
		if b := heatOf(c).Bytes; b > 0 {
			d.Least, d.Most = min(cmp.Or(d.Least, b), b), max(d.Most, b)
		}
		if heatOf(c).Beyond {
			d.Beyond[c.Reason]++
		}
		if c.State == proto.CellFailed {
			d.Failed = append(d.Failed, c)
		}
	}
	d.MoreFailed = max(0, len(d.Failed)-mostRows)
	d.Failed = d.Failed[:len(d.Failed)-d.MoreFailed]
	var gpu, driver, oldest string
	for _, name := range slices.SortedFunc(maps.Keys(groups), func(a, b [3]string) int { return slices.CompareFunc(a[:], b[:], lists.CompareNatural) }) {
		g := d.grid(cmp.Or(name[2], defaultSettings), groups[name])
		switch {
		case name[0] != gpu:
			g.GPU, g.Driver, oldest = name[0], name[1], name[1]
		case name[1] != driver:
			g.GPU, g.Driver, g.Change = name[0], name[1], describeChange(report.Cells, gpu, oldest, name[1])
		}
		gpu, driver = name[0], name[1]
		d.Grids = append(d.Grids, g)
	}
	return d
}

// describeChange compares the cells that two drivers share. The heatmap cannot show a change
// outside the allocator, such as a larger CUDA context.
func describeChange(cells []proto.CellReport, gpu, first, other string) string {
	key := func(c proto.CellReport) string { return fmt.Sprintf("%d %d %s", c.SeqLen, c.Batch, gridName(c)) }
	base := map[string]proto.CellReport{}
	for _, c := range cells {
		if c.GPU == gpu && c.Driver == first {
			base[key(c)] = c
		}
	}
	var boundaries, peaks []proto.Bytes
	for _, c := range cells {
		if c.GPU != gpu || c.Driver != other {
			continue
		}
		b := base[key(c)]
		if b.Boundary.Boundary > 0 && c.Boundary.Boundary > 0 {
			boundaries = append(boundaries, c.Boundary.Boundary-b.Boundary.Boundary)
		}
		if b.ProcessPeak > 0 && c.ProcessPeak > 0 {
			peaks = append(peaks, c.ProcessPeak-b.ProcessPeak)
		}
	}
	if len(boundaries) == 0 {
		return ""
	}
	return fmt.Sprintf("against %s: boundaries %s, whole process %s", first, describeRange(boundaries), describeRange(peaks))
}

func describeRange(changes []proto.Bytes) string {
	if len(changes) == 0 {
		return "not compared"
	}
	least, most := slices.Min(changes), slices.Max(changes)
	switch {
	case least != most:
		return diff.Signed(least) + " to " + diff.Signed(most)
	case least == 0:
		return "unchanged"
	}
	return diff.Signed(least)
}

// gridName is a cell's settings; the allocator's own go without their name.
func gridName(c proto.CellReport) string {
	parts := lists.AddNew(nil, c.Variant)
	if c.ChunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk %d", c.ChunkSize))
	}
	if conf := c.Env[allocator.EnvConf]; conf != "" && len(c.Env) == 1 {
		parts = append(parts, conf)
	} else if len(c.Env) > 0 {
		parts = append(parts, proto.EnvString(c.Env))
	}
	return strings.Join(parts, ", ")
}

func (d *sweepData) grid(name string, cells []proto.CellReport) grid {
	g := grid{Name: name, Batches: lists.Distinct(cells, func(c proto.CellReport) int { return c.Batch })}
	heats := map[[2]int]*heat{}
	for _, c := range cells {
		h := heatOf(c)
		if b := h.Bytes; b > 0 {
			h.Shade = 1 + int(float64(b-d.Least)/float64(max(1, d.Most-d.Least))*(heatSteps-1))
		}
		heats[[2]int{c.SeqLen, c.Batch}] = h
	}
	for _, length := range lists.Distinct(cells, func(c proto.CellReport) int { return c.SeqLen }) {
		row := lists.Map(g.Batches, func(batch int) *heat { return heats[[2]int{length, batch}] })
		g.Rows = append(g.Rows, gridRow{SeqLen: length, Cells: row})
	}
	d.Folded = d.Folded || len(g.Rows) > mostRows
	g.Rows = folded(g.Rows)
	return g
}

func (d sweepData) table() [][]string {
	out := [][]string{{"cell_id", "workload", "gpu", "driver", "seq_len", "batch", "chunk_size", "env", "quota_kind", "origin", "state", "boundary_bytes", "lowest_pass_bytes", "no_retry_bytes", "peak_reserved_bytes", "reason"}}
	out[0] = append(out[0], "params")
	for _, c := range d.Report.Cells {
		out = append(out, []string{string(c.ID), c.Workload.String(), c.GPU, c.Driver, fmt.Sprint(c.SeqLen), fmt.Sprint(c.Batch), fmt.Sprint(c.ChunkSize), proto.EnvString(c.Env),
			string(c.QuotaKind), string(c.Origin), string(c.State), formatAmount(c.Boundary.Boundary),
			formatAmount(c.LowestPass), formatAmount(c.NoRetry), formatAmount(c.PeakReserved), c.Reason})
		out[len(out)-1] = append(out[len(out)-1], proto.EnvString(c.Workload.WithoutVersion().Params))
	}
	return out
}
