package fit

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/padding"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
)

// ForecastDocument is the document of fit predict; a target without
// coefficients is null.
type ForecastDocument struct {
	Allocated *Forecast `json:"allocated"`
	Reserved  *Forecast `json:"reserved"`
	Process   *Forecast `json:"process"`
	InDomain  bool      `json:"in_domain"`
	// Cap and Reserve are given only inside the domain of their formulas.
	Cap     proto.Bytes    `json:"allocator_cap_bytes,omitempty"`
	Reserve proto.Bytes    `json:"reserve_bytes,omitempty"`
	Margins []proto.Margin `json:"margins,omitempty"`
	Checked *proto.Checked `json:"checked,omitempty"`
}

// Forecast is a peak in bytes and the interval in which a new run lies.
type Forecast struct {
	Value int64 `json:"value"`
	Lo    int64 `json:"lo"`
	Hi    int64 `json:"hi"`
	// IfPadded is given between two measured lengths, where padding the input would take more than the curve says.
	IfPadded PaddedPeak `json:"if_padded,omitzero"`
}

// PaddedPeak is the upper end of the interval at the next measured length.
type PaddedPeak struct {
	SeqLen int   `json:"seq_len"`
	Hi     int64 `json:"hi"`
}

// predictFlags are the question and the choice of a group.
type predictFlags struct {
	seqLen, batch int
	extrapolate   bool
	choice        groupChoice
}

func (a *app) fitPredictCommand() *cobra.Command {
	var f predictFlags
	c := &cobra.Command{Use: "predict COEFFICIENTS|-", Short: "Predict peaks from fitted coefficients", Args: cobra.ExactArgs(1),
		Long: `Predict adds up fitted terms for a length and batch, with the interval in which a
new run's peak lies. COEFFICIENTS is a document with a list "coefficients": what
fit runs, coefficients get and matrix status print with --json.

Where the document holds several groups, flags choose one. Outside the lengths
and batches that were fitted it refuses unless told to --extrapolate.

The interval never ends below a run of the same size. Between two runs whose
peaks fall, it assumes that memory keeps growing up to the second one.
A model that pads its input to fixed lengths can need as much as at the next
measured length. The interval includes that if the runs grow in steps;
otherwise a warning gives the amount.`,
		Example: "  fleetctl fit predict coefficients.json --seq-len 500 --batch 1 --chunk-size 64",
		RunE: func(cmd *cobra.Command, args []string) error {
			f.choice.chunkGiven = cmd.Flags().Changed("chunk-size")
			if f.seqLen < 1 || f.batch < 1 || f.choice.wanted.Group.ChunkSize < 0 {
				return exitcode.Usagef("--seq-len and --batch must be at least 1, --chunk-size at least 0")
			}
			all, err := a.readCoefficients(args[0])
			if err != nil {
				return err
			}
			group, err := f.choice.pick(all)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			d, err := predict(group, f)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if !d.InDomain {
				fmt.Fprintf(a.Err, "extrapolated: %s\n", outside(group, f))
				for _, note := range tablefit.NotesOf(group) {
					if runtable.IsOutOfMemoryNote(note) {
						fmt.Fprintln(a.Err, cli.OneLine(note))
					}
				}
			}
			a.warnOfFits(group, f)
			a.warnOfPadding(d)
			return a.Show(d, d.write)
		}}
	c.Flags().IntVar(&f.seqLen, "seq-len", 0, "sequence length in residues (required)")
	c.Flags().IntVar(&f.batch, "batch", 1, "sequences at once")
	c.Flags().BoolVar(&f.extrapolate, "extrapolate", false, "answer outside the fitted lengths and batches too")
	f.choice.add(c)
	c.MarkFlagRequired("seq-len")
	return c
}

// warnOfFits says on stderr why a fit may be wrong at the size that was asked for.
func (a *app) warnOfFits(group []proto.Coefficients, f predictFlags) {
	var warnings []string
	for _, c := range group {
		if m, err := formulaset.CurveOf(c); err == nil && !c.IsLimit() {
			warnings = lists.AddNew(warnings, m.Warning(f.seqLen, f.batch))
		}
	}
	for _, warning := range warnings {
		cli.WriteNote(a.Err, "", "warning: "+warning)
	}
}

// MaxCoefficients is more than any document of coefficients has.
const MaxCoefficients = 256 << 20

// readCoefficients reads the list of any document that has one.
func (a *app) readCoefficients(path string) ([]proto.Coefficients, error) {
	data, name, err := a.ReadInput(path, "the coefficients", MaxCoefficients)
	if err != nil {
		return nil, err
	}
	text, err := runtable.Text(data)
	if err != nil {
		return nil, exitcode.WrongInput(fmt.Errorf("%s: %w", name, err))
	}
	var d tablefit.Document
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return nil, exitcode.Usagef("%s is not coefficients JSON: use the --json output of fit runs, coefficients get or matrix status (%v)", name, err)
	}
	if len(d.Coefficients) == 0 {
		return nil, exitcode.Usagef("%s holds no coefficients: use the --json output of fit runs, coefficients get or matrix status", name)
	}
	return d.Coefficients, nil
}

// predict answers from the coefficients of one group.
func predict(group []proto.Coefficients, f predictFlags) (ForecastDocument, error) {
	d := ForecastDocument{InDomain: true}
	isPadded := growsInSteps(group)
	for _, c := range group {
		if c.IsLimit() {
			d.addLimit(c, f.seqLen, f.batch)
			continue
		}
		m, err := formulaset.CurveOf(c)
		if err != nil {
			return d, fmt.Errorf("the %s coefficients %w", c.Target, err)
		}
		at := map[string]**Forecast{"allocated": &d.Allocated, "reserved": &d.Reserved, "process": &d.Process}[c.Target]
		if at == nil {
			return d, fmt.Errorf("target %q is not one of allocated, reserved, process", c.Target)
		}
		if *at != nil {
			return d, fmt.Errorf("the file has two sets of %s coefficients for one group", c.Target)
		}
		p := m.Predict(f.seqLen, f.batch)
		*at = &Forecast{Value: p.Value, Lo: p.Lo, Hi: p.Hi}
		if padding.IsPossible(c.Group.Workload) {
			(*at).allowForPadding(m, f.seqLen, f.batch, isPadded)
		}
		d.InDomain = d.InDomain && p.InDomain
	}
	hasPeaks := d.Allocated != nil || d.Reserved != nil || d.Process != nil
	switch hasLimit := d.Cap > 0 || d.Reserve > 0; {
	case !hasPeaks && !hasLimit:
		return d, fmt.Errorf("length %d at batch %d is outside the domains of cap and reserve, which are never extrapolated", f.seqLen, f.batch)
	case hasLimit && !d.InDomain && !f.extrapolate: // the peaks are fitted to the recorded cells alone
		d.Allocated, d.Reserved, d.Process, d.InDomain = nil, nil, nil, true
	}
	if !d.InDomain && !f.extrapolate {
		return d, fmt.Errorf("%s; add --extrapolate for an estimate", outside(group, f))
	}
	return d, nil
}

func (d *ForecastDocument) addLimit(c proto.Coefficients, seqLen, batch int) {
	switch {
	case !c.Domain.Contains(seqLen, batch):
	case c.Target == proto.TargetCap:
		d.Cap, d.Margins, d.Checked = c.Bytes(seqLen, batch), c.Margins, c.Checked
	default:
		d.Reserve, d.Checked = c.Bytes(seqLen, batch), c.Checked
	}
}

// outside names the domain that a question leaves: the smallest of the targets'.
func outside(group []proto.Coefficients, f predictFlags) string {
	d := group[0].Domain
	for _, c := range group[1:] {
		if c.IsLimit() {
			continue
		}
		d.SeqLen = proto.Range{max(d.SeqLen[0], c.Domain.SeqLen[0]), min(d.SeqLen[1], c.Domain.SeqLen[1])}
		d.Batch = proto.Range{max(d.Batch[0], c.Domain.Batch[0]), min(d.Batch[1], c.Domain.Batch[1])}
	}
	return fmt.Sprintf("length %d at batch %d is outside what was fitted (lengths %d to %d, batches %d to %d)",
		f.seqLen, f.batch, d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1])
}

func (d ForecastDocument) write(w io.Writer) {
	if d.Reserve > 0 {
		fmt.Fprintf(w, "reserve  %s\n", d.Reserve.RoundUp(proto.MiB))
	}
	if d.Cap > 0 {
		fmt.Fprintf(w, "cap      %s\n", d.Cap.RoundUp(proto.MiB))
	}
	if d.Cap > 0 || d.Reserve > 0 {
		fmt.Fprintf(w, "checks   %s\n", formulaset.DescribeCheck(proto.Coefficients{Checked: d.Checked}))
	}
	if d.Allocated == nil && d.Reserved == nil && d.Process == nil {
		return
	}
	t := cli.NewTable(w, "PEAK", "EXPECTED", "INTERVAL")
	for _, row := range d.rows() {
		t.Row(row.name, wholeMiB(row.forecast.Value), wholeMiB(row.forecast.Lo)+" .. "+wholeMiB(row.forecast.Hi))
	}
	t.Flush()
}

type forecastRow struct {
	name     string
	forecast *Forecast
}

// rows returns the peaks that the document has, smallest first.
func (d ForecastDocument) rows() []forecastRow {
	all := []forecastRow{{"allocated", d.Allocated}, {"reserved", d.Reserved}, {"process", d.Process}}
	return slices.DeleteFunc(all, func(row forecastRow) bool { return row.forecast == nil })
}

// wholeMiB rounds an amount up to the MiB: a prediction has no decimals to show, and may be used as a cap.
func wholeMiB(b int64) string { return fmt.Sprintf("%d MiB", (b+int64(proto.MiB)-1)/int64(proto.MiB)) }
