package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"text/tabwriter"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/proto"
)

// CheckedWriter remembers that a write failed, so that no command says that it is
// done whose output is lost, and none has to check its writes. Several may write.
type CheckedWriter struct {
	W   io.Writer
	err atomic.Pointer[error]
}

// Write implements io.Writer.
func (c *CheckedWriter) Write(b []byte) (int, error) {
	n, err := c.W.Write(b)
	if err != nil {
		c.err.Store(&err)
	}
	return n, err
}

// WriteJSON writes one document.
func WriteJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return fmt.Errorf("write the JSON output: %w", err)
	}
	return nil
}

// Show writes a command's result: its document with --json, and else what write prints.
func (a *App) Show(document any, write func(io.Writer)) error {
	if a.JSON {
		return WriteJSON(a.Out, document)
	}
	write(a.Out)
	return nil
}

// Print is Show for a result that is one text.
func (a *App) Print(document any, format string, args ...any) error {
	return a.Show(document, func(w io.Writer) { fmt.Fprintf(w, format, args...) })
}

// Table writes rows in aligned columns, under a header where there is one.
type Table struct {
	w *tabwriter.Writer
}

func NewTable(w io.Writer, header ...string) *Table {
	t := &Table{tabwriter.NewWriter(w, 0, 8, 2, ' ', 0)}
	if len(header) > 0 {
		t.Row(header...)
	}
	return t
}

func (t *Table) Row(cells ...string) {
	for i, c := range cells {
		cells[i] = cmp.Or(c, "-")
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

// Flush writes the rows. Like all output of a command, it leaves errors to CheckedWriter.
func (t *Table) Flush() { _ = t.w.Flush() }

// fieldWidth is how much of a line a value may take. It leaves room for a name of twelve letters.
const fieldWidth = TextWidth - 14

// Field writes a value beside its name, in as many lines as it takes.
func (t *Table) Field(name, text string) {
	for line := range strings.SplitSeq(prose.Wrap(text, fieldWidth), "\n") {
		t.Row(name, line)
		name = " "
	}
}

// Fields writes each text as a Field of the same name.
func (t *Table) Fields(name string, texts []string) {
	for _, text := range texts {
		t.Field(name, text)
	}
}

// ScreenWidth is how many columns a table may take.
const ScreenWidth = 120

// WriteNote writes a sentence in as many lines as it takes, what follows the
// first one indented further.
func WriteNote(w io.Writer, indent, text string) {
	fmt.Fprintln(w, indent+strings.ReplaceAll(prose.Wrap(text, TextWidth-len(indent)-2), "\n", "\n"+indent+"  "))
}

// WriteNotes writes each sentence as WriteNote does, after a label like "note: ".
func WriteNotes(w io.Writer, indent, label string, texts []string) {
	for _, text := range texts {
		WriteNote(w, indent, label+text)
	}
}

// WriteEscapedNotes writes sentences that hold what others announced, which must not steer the terminal.
func WriteEscapedNotes(w io.Writer, texts []string) { WriteNotes(w, "", "", lists.Map(texts, OneLine)) }

// Warn writes warnings to standard error, one on each line. It leaves out empty ones.
func (a *App) Warn(warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			fmt.Fprintln(a.Err, "warning:", OneLine(warning))
		}
	}
}

// Wrapped is a sentence as writeNote writes it, without the end of the line.
func Wrapped(text string) string {
	return strings.ReplaceAll(prose.Wrap(text, TextWidth-2), "\n", "\n  ")
}

// MiB shows an amount in MiB, or a dash where it is not known.
func MiB(b proto.Bytes) string {
	if b == 0 {
		return "-"
	}
	return b.InMiB()
}

// AddEdges adds what is known of the other quotas of a mapped run.
func (t *Table) AddEdges(b proto.Boundary) {
	t.Row("lowest pass", MiB(b.LowestPass))
	t.Row("no-retry", MiB(b.NoRetry))
	t.Row("fail bands", Bands(b))
}

// Bands shows fail bands in MiB, both ends inside.
func Bands(b proto.Boundary) string {
	if !b.BandsKnown {
		return "unknown"
	}
	return cmp.Or(ListBands(b.FailBands), "none")
}

// ListBands lists some fail bands.
func ListBands(bands []proto.Band) string {
	describe := func(band proto.Band) string { return fmt.Sprintf("%d-%d MiB", band.From/proto.MiB, band.To/proto.MiB) }
	return strings.Join(lists.Map(bands, describe), ", ")
}
