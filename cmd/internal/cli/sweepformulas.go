package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// mostGroupsShown bounds the formulas that a sweep's status ends on, so that they do not push its cells off the screen.
const mostGroupsShown = 6

// WriteSweepFormulas says which formulas are missing, and shows the others, those for default settings first.
// Unless allSettings is set, it leaves out those with other settings than the first. It returns how many groups it
// has left out.
func WriteSweepFormulas(w io.Writer, r proto.Report, allSettings bool) (more int) {
	if len(r.Missing) > 0 && r.State != "running" {
		fmt.Fprintln(w)
		WriteNotes(w, "", "", describeMissing(r))
	}
	if len(r.Coefficients) == 0 {
		return 0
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
	more = len(sets)
	for _, family := range families {
		more -= len(family)
		WriteNotes(w, "", "", describeOtherDrivers(family, len(families) > 1))
	}
	return more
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
	text += fmt.Sprint(breakdown.Target, breakdown.Warnings, breakdown.Notes)
	for _, row := range breakdown.Rows {
		inside := row.Constant() - breakdown.Context
		text += fmt.Sprint(row.Domain, row.Growth(), int64(inside), formulaset.IsChecked(row.Coefficients))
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
		first := family[0].Breakdown().Context
		if context != first {
			text += describeOtherContext(context - first)
		}
		return text + "."
	})
}

func describeOtherContext(more proto.Bytes) string {
	if more < 0 {
		return fmt.Sprintf(", but its CUDA context and reserve are %s smaller", (-more).InMiB())
	}
	return fmt.Sprintf(", but its CUDA context and reserve are %s larger", more.InMiB())
}

// describeMissing returns one line for each reason, which names the first group that it applies to. A formula that
// only waits for a newer fit is shown below, so it is not called missing.
func describeMissing(r proto.Report) (lines []string) {
	type formulaKey struct {
		group  registry.GroupKey
		target string
	}
	isShown := map[formulaKey]bool{}
	for _, c := range r.Coefficients {
		isShown[formulaKey{registry.KeyOf(c), c.Target}] = true
	}
	describe := func(m proto.MissingFormula) string {
		group := registry.KeyOf(proto.Coefficients{Group: m.Group, QuotaKind: m.QuotaKind, Origin: m.Origin})
		lacking := lists.Keep(m.Targets, func(target string) bool { return !isShown[formulaKey{group, target}] })
		if len(lacking) == 0 {
			return ": " + m.Message
		}
		return " has no formula for " + strings.Join(lacking, ", ") + ": " + m.Message
	}
	for _, group := range lists.Group(r.Missing, describe) {
		name := GroupTitle(group[0].Group)
		if len(group) > 1 {
			name += fmt.Sprintf(" (and %s)", Counted(len(group)-1, "other group"))
		}
		lines = append(lines, name+describe(group[0]))
	}
	return lines
}
