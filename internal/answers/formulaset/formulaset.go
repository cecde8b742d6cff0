// Package formulaset works with the fitted formulas of a group: it takes them apart for the terminal and the
// web UI, and raises them so that they also hold under another driver. It fits nothing.
//
// Start reading at Split, then Raise.
package formulaset

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// wasteful is the excess over a boundary from which a formula's notes are shown, since they say what to change.
const wasteful = 0.10

// Set is the formulas of one group, quota kind and origin. It is never empty.
type Set []proto.Coefficients

// GroupKey returns a text that is the same for all formulas of one Set.
func GroupKey(c proto.Coefficients) string {
	return fmt.Sprintf("%#v %s %s", c.Group, c.QuotaKind, c.Origin)
}

// Split returns one set for each group. Groups with default settings come first.
func Split(all []proto.Coefficients) (sets []Set) {
	for _, set := range lists.Group(all, GroupKey) {
		sets = append(sets, set)
	}
	slices.SortStableFunc(sets, func(a, b Set) int {
		x, y := a[0].Group, b[0].Group
		return cmp.Or(len(x.Env)-len(y.Env), x.ChunkSize-y.ChunkSize, strings.Compare(x.Driver, y.Driver),
			x.Workload.CompareVariants(y.Workload))
	})
	return sets
}

// Target returns the formulas for one target.
func (s Set) Target(target string) []proto.Coefficients {
	return slices.DeleteFunc(slices.Clone(s), func(c proto.Coefficients) bool { return c.Target != target })
}

// Breakdown is a group's reserve as people see it. Amounts are rounded up, so that a limit worked out from them is
// never too low.
type Breakdown struct {
	// Target is the reserve, or the cap if the set has no reserve. Context is then 0.
	Target  string
	Context proto.Bytes
	Rows    []Row
	// Warnings say why the rows may be too low, and Notes what else there is to know about them.
	Warnings, Notes []string

	// sides take the place of the rows' fit, if there are any.
	sides []proto.Fit
}

// Row is the formula for one domain.
type Row struct{ proto.Coefficients }

// Breakdown takes the set's limits apart. It has no rows if the set holds only peaks.
func (s Set) Breakdown() (b Breakdown) {
	items := s.Target(proto.TargetReserve)
	if len(items) == 0 {
		items = s.Target(proto.TargetCap)
	}
	if len(items) == 0 {
		return b
	}
	b.Target = items[0].Target
	b.sides = s.findSides(items[0].Fit)
	for _, c := range items {
		b.Context = max(b.Context, wholeMiB(termValue(c, "context")))
		b.Rows = append(b.Rows, Row{c})
	}
	slices.SortStableFunc(b.Rows, compareRows)
	// The warnings for a whole answer are shown once, with that.
	warnings := Set(items).Warnings().Without(warning.NotCovered, warning.Stale, warning.TooLow, warning.Withdrawn)
	b.Warnings = warnings.Doubts().Messages()
	b.Notes = warnings.Only(warning.HighRun, warning.OverCard).Messages()
	missShare := func(c proto.Coefficients) float64 { return c.LimitModel().MissShare }
	if share := missShare(slices.MaxFunc(items, func(x, y proto.Coefficients) int { return cmp.Compare(missShare(x), missShare(y)) })); share > 0 {
		const form = "test runs needed more than predicted, so sizes that were not run have a margin of %.1f %% more"
		b.Notes = append(b.Notes, fmt.Sprintf(form, 100*share))
	}
	worst := slices.MaxFunc(items, func(x, y proto.Coefficients) int { return cmp.Compare(x.ResidualMaxRel, y.ResidualMaxRel) })
	if worst.ResidualMaxRel > wasteful {
		b.Notes = lists.AddNew(b.Notes, labelNotes(worst, items)...)
	}
	return b
}

// labelNotes returns the other notes of one piece. Those that are not true of all pieces begin with its domain.
func labelNotes(piece proto.Coefficients, all []proto.Coefficients) []string {
	warnings := Warnings(piece).Messages()
	isOther := func(note string) bool { return !slices.Contains(warnings, note) }
	return lists.Map(lists.Keep(piece.Notes, isOther), func(note string) string {
		lacksNote := func(c proto.Coefficients) bool { return !slices.Contains(c.Notes, note) }
		if slices.ContainsFunc(all, lacksNote) {
			return "for " + describeDomain(piece.Domain) + ": " + note
		}
		return note
	})
}

func describeDomain(d proto.Domain) string {
	return fmt.Sprintf("lengths %d-%d, batches %d-%d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1])
}

func termValue(c proto.Coefficients, name string) (value float64) {
	for _, t := range c.Terms {
		if t.Name == name {
			value += t.Value
		}
	}
	return value
}

func wholeMiB(bytes float64) proto.Bytes { return proto.Bytes(math.Ceil(bytes)).RoundUp(proto.MiB) }

// Symbol returns what a term is multiplied by, like B*L^2. It is empty for a constant.
func Symbol(term string) string {
	return map[string]string{"BL": "B*L", "BL2": "B*L^2", "BL3": "B*L^3", "CL": "L", "CL2": "L^2"}[term]
}

// Constant returns the sum of the terms that do not grow with the input, in whole MiB.
func (r Row) Constant() proto.Bytes { return r.Bytes(0, 0).RoundUp(proto.MiB) }

// Growth writes the terms that grow with the input, in MiB. It is empty if there are none.
func (r Row) Growth() string { return describeTerms(lists.Map(r.Terms, asPhaseTerm)) }

// Sum writes the whole formula in MiB, like 9303 + 0.1893*B*L.
func (r Row) Sum() string {
	constant := strconv.FormatInt(int64(r.Constant()/proto.MiB), 10)
	if growth := r.Growth(); growth != "" {
		return constant + " + " + growth
	}
	return constant
}

// IsChecked reports whether runs vouch for the sizes of a finished formula.
func IsChecked(c proto.Coefficients) bool { return c.Checked.Passed() }

// IsDraft reports whether a served formula is a draft, or was merged from one.
func IsDraft(c proto.Coefficients) bool { return isDraft(c.Checked) }

func isDraft(c *proto.Checked) bool { return c != nil && c.Verdict == proto.CheckDraft }
