package trace

import (
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
)

func formatChange(b proto.Bytes) string {
	if b > 0 {
		return "+" + memprofile.Size(b)
	}
	return memprofile.Size(b)
}

func (d *diffDocument) describeOutcome() string {
	text := "no change"
	switch {
	case d.Regression && d.After.OutOfMemory && !d.Before.OutOfMemory:
		return "the second run ran out of memory"
	case d.After.Failed:
		return "the second run failed"
	case d.Change > d.Margin:
		text = fmt.Sprintf("needs %s more, above the margin of %s", memprofile.Size(d.Change), memprofile.Size(d.Margin))
	case d.Change > 0:
		text = fmt.Sprintf("needs %s more, within the margin of %s", memprofile.Size(d.Change), memprofile.Size(d.Margin))
	case d.Change < 0:
		text = fmt.Sprintf("needs %s less", memprofile.Size(-d.Change))
	}
	if d.Inconclusive {
		return "inconclusive (estimate: " + text + ")"
	}
	if !d.Exact {
		return text + " (estimate)"
	}
	return text
}

func (s diffSide) describeBoundary() string {
	if s.Exact() {
		return memprofile.Size(s.AtLeast)
	}
	return "at least " + memprofile.Size(s.AtLeast)
}

// rows returns change, before, after and line; the changes add up to that of the boundary.
// quote is applied to what comes from the recording.
func (d *diffDocument) rows(limit int, quote func(string) string) (rows [][]string) {
	if !d.Before.summary.HasStacks || !d.After.summary.HasStacks {
		return nil
	}
	shown, rest := applyLimit(d.Lines, limit)
	unexplained := d.Change
	for _, c := range shown {
		name := quote(c.Name())
		switch {
		case c.Was != nil && c.Was.File == c.File:
			name += fmt.Sprintf(" (was line %d)", c.Was.Line)
		case c.Was != nil:
			name += " (was " + quote(c.Was.Place()) + ")"
		case c.Status == "removed" && d.After.AtMost == nil, c.Status == "added" && d.Before.AtMost == nil: // that run may have ended before the line
		case c.Status != "changed" && c.Label == "":
			name += " (" + c.Status + ")"
		}
		rows = append(rows, []string{formatChange(c.Bytes), memprofile.Size(c.Before), memprofile.Size(c.After), name})
		unexplained -= c.Bytes
	}
	var others proto.Bytes
	for _, c := range rest {
		others += c.Bytes
	}
	if len(rest) > 0 {
		rows = append(rows, []string{formatChange(others), "", "", lists.Counted(len(rest), "more line")})
	}
	if unexplained -= others; d.Exact && max(unexplained, -unexplained) >= proto.DefaultStep {
		rows = append(rows, []string{formatChange(unexplained), "", "", "fragmentation and rounding in the allocator"})
	}
	return rows
}

func (d *diffDocument) writeTable(w io.Writer, limit int) {
	t := cli.NewTable(w, "outcome", d.describeOutcome())
	t.Row("boundary", d.Before.describeBoundary()+" before, "+d.After.describeBoundary()+" after")
	t.Fields("note", lists.Map(d.Notes, cli.OneLine))
	rows := d.rows(limit, cli.OneLine)
	t.Flush()
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w)
	t = cli.NewTable(w, "CHANGE", "BEFORE", "AFTER", "LINE")
	for _, row := range rows {
		t.Row(row...)
	}
	t.Flush()
}

func (d *diffDocument) writeMarkdown(w io.Writer, limit int) {
	fmt.Fprintf(w, "### GPU memory: %s\n\nThe boundary (the cap on PyTorch's allocator from which the job always fits) was %s and is now **%s**.\n",
		d.describeOutcome(), d.Before.describeBoundary(), d.After.describeBoundary())
	for i, row := range d.rows(limit, codeSpan) {
		if i == 0 {
			fmt.Fprint(w, "\n| Change | Before | After | Line |\n|--:|--:|--:|---|\n")
		}
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
	}
	for _, note := range d.Notes {
		fmt.Fprintf(w, "\nNote: %s\n", codeSpan(note))
	}
}

// codeSpan keeps text from becoming markup, a link, a mention or the end of a table cell.
func codeSpan(text string) string {
	return "`" + strings.NewReplacer("`", "'", "|", `\|`).Replace(cli.OneLine(text)) + "`"
}
