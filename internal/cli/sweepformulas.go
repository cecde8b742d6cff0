package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostGroupsShown bounds the formulas that a sweep's status ends on, so that they do not push its cells off the screen.
const mostGroupsShown = 6

// WriteSweepFormulas says which formulas are missing, and shows the others, those for default settings first.
func WriteSweepFormulas(w io.Writer, r proto.Report) {
	if len(r.Missing) > 0 && r.State != "running" {
		fmt.Fprintln(w)
		WriteNotes(w, "", "", describeMissing(r.Missing))
	}
	if len(r.Coefficients) == 0 {
		return
	}
	sets := formulaset.Split(r.Coefficients)
	fmt.Fprintln(w)
	WriteFormulas(w, sets[:min(len(sets), mostGroupsShown)], writePeakSums)
	if more := len(sets) - mostGroupsShown; more > 0 {
		fmt.Fprintf(w, "For the formulas of %s, add --json, or ask a running fleet: fleetctl coefficients get\n", Counted(more, "more group"))
	}
}

// describeMissing returns one line for each reason, which names the first group that it applies to.
func describeMissing(missing []proto.MissingFormula) (lines []string) {
	key := func(m proto.MissingFormula) string { return strings.Join(m.Targets, ", ") + ": " + m.Message }
	for _, group := range lists.Group(missing, key) {
		name := GroupTitle(group[0].Group)
		if len(group) > 1 {
			name += fmt.Sprintf(" (and %s)", Counted(len(group)-1, "other group"))
		}
		lines = append(lines, name+" has no formula for "+key(group[0]))
	}
	return lines
}
