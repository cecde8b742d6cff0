package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// mostDomainsShown bounds the rows of the formula that a sweep's status ends on.
const mostDomainsShown = 6

// WriteSweepFormulas says which formulas are missing, and shows one of the others. All of them
// would push the boundaries off the screen.
func WriteSweepFormulas(w io.Writer, r proto.Report) error {
	if len(r.Missing) > 0 && r.State != "running" {
		fmt.Fprintln(w)
		for _, line := range describeMissing(r.Missing) {
			fmt.Fprintln(w, Wrapped(line))
		}
	}
	if len(r.Coefficients) == 0 {
		return nil
	}
	shown := chooseFormula(r.Coefficients)
	fmt.Fprintln(w)
	if err := FormulaTable(w, shown[:min(len(shown), mostDomainsShown)]); err != nil {
		return err
	}
	if more := len(shown) - mostDomainsShown; more > 0 {
		fmt.Fprintf(w, "... and %s\n", Counted(more, "more domain"))
	}
	_, err := fmt.Fprintln(w, "B is the batch size and L the length. For all formulas, add --json, or ask a running fleet: fleetctl coefficients get")
	return err
}

// describeMissing returns one line for each reason, which names the first group that it applies to.
func describeMissing(missing []proto.MissingFormula) (lines []string) {
	key := func(m proto.MissingFormula) string { return strings.Join(m.Targets, ", ") + ": " + m.Message }
	counts := map[string]int{}
	for _, m := range missing {
		counts[key(m)]++
	}
	for _, m := range missing {
		n := counts[key(m)]
		if n == 0 {
			continue
		}
		delete(counts, key(m))
		name := GroupName(m.Group)
		if n > 1 {
			name += fmt.Sprintf(" (and %s)", Counted(n-1, "other group"))
		}
		lines = append(lines, name+" has no formula for "+key(m))
	}
	return lines
}

// chooseFormula returns the items of one group and target. It prefers the reserve, and default settings.
func chooseFormula(all []proto.Coefficients) []proto.Coefficients {
	rank := func(c proto.Coefficients) int {
		return slices.Index([]string{"reserved", "process", proto.TargetCap, proto.TargetReserve}, c.Target)
	}
	best := slices.MinFunc(all, func(a, b proto.Coefficients) int {
		return cmp.Or(rank(b)-rank(a), len(a.Group.Env)-len(b.Group.Env), a.Group.ChunkSize-b.Group.ChunkSize,
			strings.Compare(a.Group.Driver, b.Group.Driver))
	})
	return slices.DeleteFunc(slices.Clone(all), func(c proto.Coefficients) bool {
		return c.Target != best.Target || GroupName(c.Group) != GroupName(best.Group)
	})
}
