package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// Title says what changed, for which matrix.
func (d Document) Title() string {
	about := cmp.Or(d.After.Sweep.Name, d.Groups[0].Workload.String())
	if d.Report.Forecast {
		about += ", forecast"
	} else if d.Basis.Origin != proto.OriginMeasured {
		about += ", " + string(d.Basis.Origin)
	}
	return fmt.Sprintf("%s (%s)", d.Report.Change, about)
}

// VerdictLine gives the verdict of the statistics, and the cells that it rests on.
func (d Document) VerdictLine() string {
	counts := fmt.Sprintf("%s same, %d changed, %d inconclusive", lists.Counted(d.Counts.Same, "cell"), d.Counts.Changed, d.Counts.NeedMore)
	if d.Counts.NotCompared > 0 {
		counts += fmt.Sprintf(", %d not compared", d.Counts.NotCompared)
	}
	return fmt.Sprintf("%s; %s (%s quotas, margin %v, confidence %v)", Reword(d.Summary), counts, d.Basis.QuotaKind, d.Basis.Margin, d.Basis.Confidence)
}

// Caveats says what could not be compared or decided.
func (d Document) Caveats() []string {
	var out []string
	for _, cells := range lists.Group(d.Cells, func(c Cell) string { return c.Reason }) {
		if reason := cells[0].Reason; reason != "" {
			out = append(out, listNames(lists.Map(cells, Cell.Name))+": "+reason)
		}
	}
	for _, r := range d.Repeat {
		out = append(out, fmt.Sprintf("%s needs %s more on each side: %s", r.Cell, lists.Counted(r.More, "recording"), r.Describe(r.More)))
	}
	for _, u := range d.Unpaired {
		out = append(out, fmt.Sprintf("%s is only in the sweep %s the change, and is not compared", u.Cell, u.Only))
	}
	ofGroups := lists.Map(d.Groups, func(g Group) []string { return g.Notes })
	for _, n := range slices.Concat(append(ofGroups, d.Basis.Notes)...) {
		out = append(out, "note: "+n)
	}
	return out
}

// Describe says what repeats are expected to do to an interval.
func (r Repeat) Describe(repeats int) string {
	if r.HalfNow == 0 {
		return "run-to-run variation is not known yet"
	}
	then := r.Half(repeats)
	return fmt.Sprintf("uncertainty ±%s now, about ±%s afterwards", strings.TrimPrefix(Signed(r.HalfNow), "+"), strings.TrimPrefix(Signed(then), "+"))
}

// Values returns a header, and one row for each term of each group and each measure of each cell.
func (d Document) Values() [][]string {
	rows := [][]string{{"row", "workload", "chunk_size", "env", "seq_len", "batch", "name", "verdict", "before_bytes", "after_bytes", "diff_bytes", "lo_bytes", "hi_bytes", "p", "runs_before", "runs_after"}}
	change := func(c fit.Change) []string {
		return []string{fmt.Sprint(c.Diff), end(c.Lo), end(c.Hi), strconv.FormatFloat(c.P, 'g', 4, 64)}
	}
	place := func(seqLen, batch int) []string {
		if seqLen == 0 {
			return []string{"", ""}
		}
		return []string{fmt.Sprint(seqLen), fmt.Sprint(batch)}
	}
	for _, g := range d.Groups {
		for _, t := range g.Terms {
			row := append([]string{"term", nameJob(g.Workload, g.Variant), fmt.Sprint(g.ChunkSize),
				proto.EnvString(g.Env)}, place(t.SeqLen, t.Batch)...)
			row = append(append(row, t.Term, string(t.Verdict), "", ""), change(t.Change)...)
			rows = append(rows, append(row, "", ""))
		}
	}
	for _, c := range d.Cells {
		for _, m := range c.Measures {
			row := append([]string{"cell", nameJob(c.Workload, c.Variant), fmt.Sprint(c.ChunkSize),
				proto.EnvString(c.Env)}, place(c.SeqLen, c.Batch)...)
			row = append(append(row, m.Name, string(m.Verdict), fmt.Sprint(int64(m.Before)), fmt.Sprint(int64(m.After))), change(m.Change)...)
			rows = append(rows, append(row, fmt.Sprint(m.Runs[0]), fmt.Sprint(m.Runs[1])))
		}
	}
	return rows
}

func nameJob(w proto.Workload, variant string) string {
	return strings.TrimSpace(w.String() + " " + variant)
}

// end is an end of an interval, empty where it has none.
func end(v int64) string {
	if v <= -unknownWidth || v >= unknownWidth {
		return ""
	}
	return fmt.Sprint(v)
}
