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
// Unless allSettings is set, it leaves out those with other settings than the first.
func WriteSweepFormulas(w io.Writer, r proto.Report, allSettings bool) {
	if len(r.Missing) > 0 && r.State != "running" {
		fmt.Fprintln(w)
		WriteNotes(w, "", "", describeMissing(r.Missing))
	}
	if len(r.Coefficients) == 0 {
		return
	}
	sets := formulaset.Split(r.Coefficients)
	families := lists.Group(sets, describeWithoutDriver)
	if !allSettings {
		first := describeSettings(sets[0])
		families = lists.Keep(families, func(family []formulaset.Set) bool {
			return describeSettings(family[0]) == first
		})
	}
	families = families[:min(len(families), mostGroupsShown)]
	fmt.Fprintln(w)
	shown := lists.Map(families, func(family []formulaset.Set) formulaset.Set { return family[0] })
	WriteFormulas(w, shown, writePeakSums)
	more := len(sets)
	for _, family := range families {
		more -= len(family)
		WriteNotes(w, "", "", describeOtherDrivers(family, len(families) > 1))
	}
	if more > 0 {
		fmt.Fprintf(w, "For the formulas of %s, add --json, or ask a running fleet: fleetctl coefficients get\n", Counted(more, "more group"))
	}
}

func describeSettings(set formulaset.Set) string {
	return fmt.Sprint(set[0].Group.ChunkSize, proto.EnvString(set[0].Group.Env))
}

// describeWithoutDriver returns a text that is equal for the groups that differ only in their driver, and
// whose formulas differ only in their CUDA context.
func describeWithoutDriver(set formulaset.Set) string {
	group := set[0].Group
	breakdown := set.Breakdown()
	if len(breakdown.Rows) > 0 { // peaks alone are not compared
		group.Driver = ""
	}
	text := fmt.Sprintf("%#v %s %s", group, set[0].QuotaKind, set[0].Origin)
	text += fmt.Sprint(breakdown.Target, breakdown.Fixed, breakdown.Notes)
	for _, row := range breakdown.Rows {
		text += fmt.Sprint(row.Domain, row.Activations(), row.Slack, formulaset.IsChecked(row.Coefficients))
	}
	return text
}

// describeOtherDrivers gives the CUDA context of each group after the first. With named, it says which
// formula it means.
func describeOtherDrivers(family []formulaset.Set, named bool) []string {
	return lists.Map(family[1:], func(set formulaset.Set) string {
		subject := "Driver " + set[0].Group.Driver
		if named {
			subject = GroupTitle(set[0].Group)
		}
		text := fmt.Sprintf("%s (revision %d) has the same formula", OneLine(subject), set[0].Revision)
		if named {
			text += " as driver " + OneLine(family[0][0].Group.Driver)
		}
		context := set.Breakdown().Context
		if context != family[0].Breakdown().Context {
			text += fmt.Sprintf(", but %s of CUDA context", context.InMiB())
		}
		return text + "."
	})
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
