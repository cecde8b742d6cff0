package matrix

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/job/comparison"
	"github.com/oomfleet/oomfleet/proto"
)

// writeComparisons compares the settings of a finished sweep, if it has several.
func writeComparisons(w io.Writer, r proto.Report) {
	for _, c := range r.Comparison {
		table := comparison.Tabulate(c)
		text := formatTable(table)
		tooWide := func(line string) bool { return utf8.RuneCountInString(line) > cli.TextWidth }
		if slices.ContainsFunc(strings.Split(text, "\n"), tooWide) {
			names := nameSettings(r.Cells)
			for i, s := range c.Settings {
				like := proto.CellReport{Env: s.Env, ChunkSize: s.ChunkSize, Variant: proto.EnvString(s.Params)}
				table.Rows[i][0] = names.name(like)
			}
			slices.SortFunc(table.Rows[1:], func(a, b []string) int { return lists.CompareNatural(a[0], b[0]) })
			text = formatTable(table)
		}
		fmt.Fprintf(w, "\nThe settings compared, on %s (%s):\n%s", c.GPU, r.Origin, text)
		fmt.Fprintf(w, "%s\n\n%s\n", prose.Wrap(table.Note, cli.TextWidth), prose.Wrap(c.Summary, cli.TextWidth))
	}
}

func formatTable(table comparison.Table) string {
	var text strings.Builder
	t := cli.NewTable(&text)
	t.Row(lists.Map(table.Header, strings.ToUpper)...)
	for _, row := range table.Rows {
		t.Row(row...)
	}
	t.Flush()
	return text.String()
}
