package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/proto"
)

// Formulas writes the formulas of some groups: a heading for each job, GPU and driver, and below it a block for each
// of its settings.
type Formulas struct {
	// families are groups that differ only in their driver and CUDA context. The first of each is written out.
	families [][]formulaset.Set
	explain  bool
	// writePeaks is for a group without a cap or reserve.
	writePeaks func(io.Writer, formulaset.Set)
	// isAllInDoubt says that the answer has a doubt which no row has of its own.
	isAllInDoubt bool
	// cells have the runs against which the error of each fit is measured.
	cells []proto.CellReport
	// omitsPhases leaves out the line for each phase of a fit, on a screen that has much else to say.
	omitsPhases bool
}

// NewFormulas arranges some groups. With explain, it writes out every driver, and adds the remarks.
func NewFormulas(sets []formulaset.Set, explain bool, writePeaks func(io.Writer, formulaset.Set)) Formulas {
	families := lists.Group(sets, describeWithoutDriver)
	if explain {
		families = slices.Collect(slices.Chunk(sets, 1))
	}
	return Formulas{families: families, explain: explain, writePeaks: writePeaks}
}

func (f Formulas) sets() []formulaset.Set { return slices.Concat(f.families...) }

func (f Formulas) rows() (rows []proto.Coefficients) {
	for _, set := range f.sets() {
		for _, row := range set.Breakdown().Rows {
			rows = append(rows, row.Coefficients)
		}
	}
	return rows
}

// WithRuns returns the formulas with the cells whose runs their fits are held against.
func (f Formulas) WithRuns(cells []proto.CellReport) Formulas {
	f.cells = cells
	return f
}

// InDoubt returns the formulas for a screen that has a warning about all their rows.
func (f Formulas) InDoubt() Formulas {
	f.isAllInDoubt = true
	return f
}

// HasRows reports whether there is a cap or a reserve among the formulas.
func (f Formulas) HasRows() bool { return len(f.rows()) > 0 }

// AddTrust adds the rows' reasons to those of a screen that shows more than formulas.
func (f Formulas) AddTrust(trust *Trust) {
	rows := f.rows()
	trust.Add(formulaset.Set(rows).Warnings(), warning.NotCovered, warning.OutOfDate)
	hasTrustedRows := !f.isAllInDoubt && slices.ContainsFunc(rows, formulaset.IsTrusted)
	trust.HasTrustedRows = trust.HasTrustedRows || hasTrustedRows
}

// WriteAnswer writes the whole screen for formulas that were asked for. reasons are those of the whole answer.
func (f Formulas) WriteAnswer(w, warnings io.Writer, reasons warning.List) {
	rows := f.rows()
	f.isAllInDoubt = !reasons.Trusted() && formulaset.Set(rows).Warnings().Trusted()
	trust := Trust{Reasons: reasons, Explain: f.explain}
	trust.HasTrustedRows = !f.isAllInDoubt && slices.ContainsFunc(rows, formulaset.IsTrusted)
	for _, set := range f.sets() {
		trust.AddOrigin(set[0].Origin, set[0].Group.Driver)
	}

	sections := f.sections()
	if len(sections) == 1 {
		WriteText(w, "", describeHeading(sections[0][0]))
	} else {
		fmt.Fprintf(w, "The formulas of %d jobs, GPUs or drivers match.\n", len(sections))
	}
	if len(rows) > 0 {
		trust.Write(w, warnings)
	} else {
		trust.WriteReasons(w, warnings)
	}
	f.writeSections(w, len(sections) > 1)
	groups := lists.Map(f.sets(), func(set formulaset.Set) proto.Group { return set[0].Group })
	fmt.Fprintln(w)
	WriteAssumptions(w, groups, f.sets()[0][0].Origin, len(rows) > 0)
}

// Write writes the formulas as a part of another screen. Each part begins with an empty line.
func (f Formulas) Write(w io.Writer) {
	if len(f.families) > 0 {
		f.writeSections(w, true)
	}
}

func (f Formulas) sections() [][][]formulaset.Set { return lists.Group(f.families, describeHeading) }

func (f Formulas) writeSections(w io.Writer, withHeadings bool) {
	for _, section := range f.sections() {
		for i, family := range section {
			fmt.Fprintln(w)
			if i == 0 && withHeadings {
				WriteText(w, "", describeHeading(family))
			}
			f.writeFamily(w, family)
		}
	}
	legend := "B is the batch size and L the length. Use a formula only for the sizes in its row. The fit shows " +
		"where the memory goes; it leaves out fragmentation and the safety margin, so do not size jobs by it."
	if !f.HasRows() {
		legend = "B is the batch size and L the length. These are the peaks of runs without a cap. They have no " +
			"safety margin, so do not size jobs by them."
	}
	fmt.Fprintf(w, "\n%s\n", prose.Wrap(legend, TextWidth))
}

func describeHeading(family []formulaset.Set) string {
	c := family[0][0]
	heading := "Formulas for " + DescribeTarget(c.Group.Workload, c.Group.GPU, c.Group.Driver)
	if c.Origin != proto.OriginMeasured {
		heading += fmt.Sprintf(" (%s)", c.Origin)
	}
	if c.QuotaKind != proto.QuotaAllocator {
		heading += fmt.Sprintf(", for %s quotas", c.QuotaKind)
	}
	return heading
}

func describeSettings(g proto.Group) string {
	var parts []string
	if g.ChunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk size %d", g.ChunkSize))
	}
	parts = lists.AddNew(parts, proto.EnvString(g.Env))
	return cmp.Or(strings.Join(parts, " and "), "default settings")
}

func (f Formulas) writeFamily(w io.Writer, family []formulaset.Set) {
	set := family[0]
	WriteText(w, "", fmt.Sprintf("With %s (revision %d):", describeSettings(set[0].Group), set[0].Revision))
	b := set.Breakdown()
	if len(b.Rows) == 0 {
		f.writePeaks(w, set.WithTermsOfFit())
		return
	}
	f.writeRows(w, b)
	if b.Target == proto.TargetReserve {
		fmt.Fprintf(w, "  The cap is the reserve minus %s.\n", b.Context.InMiB())
	}
	for _, other := range family[1:] {
		driver := fmt.Sprintf("On driver %s (revision %d), ", other[0].Group.Driver, other[0].Revision)
		WriteText(w, "  ", driver+DescribeOtherReserve(other.Breakdown().Context-b.Context))
	}
	f.writeFit(w, b)
	if !f.explain {
		return
	}
	reasons := set.Warnings().Messages()
	for _, note := range b.Notes {
		if !slices.Contains(reasons, note) {
			WriteText(w, "  ", "Note: "+note)
		}
	}
}

func (f Formulas) writeFit(w io.Writer, b formulaset.Breakdown) {
	describe := b.DescribeFit
	if f.omitsPhases {
		describe = b.SumUpFit
	}
	for i, line := range describe(f.cells) {
		if i == 0 {
			WriteText(w, "  ", "fit: "+line)
		} else {
			WriteText(w, "    ", line)
		}
	}
}

func (f Formulas) writeRows(w io.Writer, b formulaset.Breakdown) {
	header := []string{"  LENGTHS", "BATCH", strings.ToUpper(b.Target) + " IN MiB", "TRUSTED"}
	rows := b.Rows
	if f.explain {
		header = append(header, "TOO GENEROUS BY", "REPLAYS")
	} else {
		rows = b.MergeRows()
	}
	t := NewTable(w, header...)
	for _, r := range rows {
		trusted := formulaset.DescribeTrust(r.Coefficients)
		if f.isAllInDoubt && formulaset.IsTrusted(r.Coefficients) {
			trusted = formulaset.SeeTheWarning
		}
		row := []string{"  " + describeRange(r.Domain.SeqLen), describeRange(r.Domain.Batch), r.Sum(), trusted}
		if f.explain {
			replays := cmp.Or(r.Checked, &proto.Checked{}).Replays
			row = append(row, formulaset.DescribeWaste(r.Coefficients), fmt.Sprint(replays))
		}
		t.Row(row...)
	}
	t.Flush()
}

func describeRange(r proto.Range) string {
	if r[0] == r[1] {
		return fmt.Sprint(r[0])
	}
	return Span(r)
}

// describeWithoutDriver returns a text that is equal for the groups that differ only in their driver, whose formulas
// differ only in their CUDA context, and which can be trusted alike.
func describeWithoutDriver(set formulaset.Set) string {
	group := set[0].Group
	breakdown := set.Breakdown()
	if len(breakdown.Rows) > 0 { // peaks alone are not compared
		group.Driver = ""
	}
	text := fmt.Sprintf("%#v %s %s %s", group, set[0].QuotaKind, set[0].Origin, breakdown.Target)
	for _, row := range breakdown.Rows {
		inside := row.Constant() - breakdown.Context
		text += fmt.Sprint(row.Domain, row.Growth(), int64(inside), formulaset.IsTrusted(row.Coefficients))
	}
	return text
}
