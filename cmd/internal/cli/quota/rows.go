package quota

import (
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/prose"
)

const (
	// labelWidth is the room for the label of a row, and lineWidth that beside it.
	labelWidth = len("in a loop")
	lineWidth  = cli.TextWidth - labelWidth - 2
	// amountWidth is the room for a cap or a reserve.
	amountWidth = len("10000 MiB")
)

// rows writes texts beside their labels. An empty label continues the row above.
type rows struct{ w io.Writer }

// writeRow writes a text on one line, as flags and code must be.
func (r rows) writeRow(label, text string) { fmt.Fprintf(r.w, "%-*s  %s\n", labelWidth, label, text) }

// writeField writes a text on as many lines as it takes.
func (r rows) writeField(label, text string) {
	for line := range strings.SplitSeq(prose.Wrap(cli.OneLine(text), lineWidth), "\n") {
		r.writeRow(label, line)
		label = ""
	}
}

func (r rows) writeFields(label string, texts []string) {
	for _, text := range texts {
		r.writeField(label, text)
	}
}

// writeAmount writes an amount, and what to do with it.
func (r rows) writeAmount(label, amount, use string) {
	r.writeRow(label, fmt.Sprintf("%-*s  %s", amountWidth, amount, use))
}
