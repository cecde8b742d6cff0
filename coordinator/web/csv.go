package web

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// tabled is what a view shows that can be had as a table too.
type tabled interface {
	// table returns a heading, then rows.
	table() [][]string
	// fileName returns the words that tell this table's file from others of its view.
	fileName() []string
}

var (
	plainNumber = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?(e[+-][0-9]+)?$`)
	notInNames  = regexp.MustCompile(`[^A-Za-z0-9._]+`)
)

// writeCSV writes a table for spreadsheets, as a file whose name has some words.
func writeCSV(w http.ResponseWriter, words []string, rows [][]string) {
	name := strings.Trim(notInNames.ReplaceAllString(strings.Join(words, "-"), "-"), "-")
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="oomfleet-%.200s.csv"`, name))
	out := csv.NewWriter(w)
	for _, row := range rows {
		_ = out.Write(lists.Map(row, keepAsText)) // the reader has gone
	}
	out.Flush()
}

// keepAsText puts a quote before a text that a spreadsheet would run as a formula, by which it knows it for text.
func keepAsText(text string) string {
	isFormula := strings.HasPrefix(strings.TrimLeft(text, " \t\r\n"), "=") ||
		strings.ContainsAny(text[:min(1, len(text))], "+-@\t\r")
	if isFormula && !plainNumber.MatchString(text) {
		return "'" + text
	}
	return text
}

// formatAmount leaves an amount that is not known empty, since a spreadsheet would compute with 0.
func formatAmount(b proto.Bytes) string {
	if b == 0 {
		return ""
	}
	return fmt.Sprint(int64(b))
}

func (list[T]) fileName() []string { return nil }

func (d sweepData) fileName() []string { return []string{string(d.Report.Matrix.ID)} }

func (d compareData) fileName() []string {
	if d.Found == nil {
		return nil
	}
	after := d.Found.After
	return []string{string(after.Sweep.ID), diff.ShortGPU(after.GPU), d.Found.Before.Driver, "to", after.Driver}
}

func (d coefficientsData) fileName() []string {
	if d.Chosen == nil {
		return nil
	}
	if d.Chosen.Revision == 0 {
		return []string{d.Chosen.Name}
	}
	return []string{d.Chosen.Name, fmt.Sprint("revision ", d.Chosen.Revision)}
}

func (d runData) fileName() []string {
	name := d.Run.File
	if c := d.Run.Meta.Cell; name == "" {
		name = fmt.Sprintf("%s L%d B%d %.8s", c.Workload, c.SeqLen, c.Batch, d.Run.Digest)
	}
	return []string{name, d.Picture.Conf}
}

func (d runData) table() [][]string {
	out := [][]string{{"from_mib", "to_mib", "outcome", "flushes", "peak_reserved_bytes", "reached"}}
	for _, c := range d.Picture.Cases {
		out = append(out, []string{fmt.Sprint(c.From), fmt.Sprint(c.To), c.Kind(), fmt.Sprint(c.Retries), fmt.Sprint(int64(c.Peak)), strings.TrimSuffix(c.Reached, " %")})
	}
	return out
}
