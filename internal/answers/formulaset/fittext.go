package formulaset

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Of a larger domain, only so many lengths and batch sizes are searched for the phase that is the peak.
const mostSearchedLengths, mostSearchedBatches = 4096, 128

// DescribeFit returns the lines that describe the fit, or nothing if there is none. The first has the sum and its worst
// error against the runs of some cells, which may be of any group. If there are several phases, each has a line of its
// own. A job whose memory jumps has such lines for each side. Factors are in MiB.
func (b Breakdown) DescribeFit(cells []proto.CellReport) []string { return b.describeFit(cells, true) }

// SumUpFit is DescribeFit without the lines of the phases.
func (b Breakdown) SumUpFit(cells []proto.CellReport) []string { return b.describeFit(cells, false) }

func (b Breakdown) describeFit(cells []proto.CellReport, withPhases bool) []string {
	if len(b.Rows) == 0 {
		return nil
	}
	switch row := b.Rows[0]; {
	case len(b.sides) > 0:
		var lines []string
		for _, side := range b.sides {
			side.Context = row.Fit.Context
			lines = append(lines, b.describe(side, cells, withPhases)...)
		}
		return lines
	case row.Fit != nil && isSound(*row.Fit):
		return b.describe(*row.Fit, cells, withPhases)
	case len(b.Rows) == 1 && Area(row.Domain) == 1 && row.Domain.SeqLen[0] > 0:
		return []string{"one size " + adviseSize(ChooseSizeToAdd(row.Domain))}
	}
	return nil
}

func (b Breakdown) describe(fit proto.Fit, cells []proto.CellReport, withPhases bool) []string {
	lines := []string{describeSum(fit)}
	isErrorMisleading := fit.AddSize != nil && fit.MaxError <= worstUsefulError // other terms would fit as well
	if !isErrorMisleading {
		lines[0] += " (" + b.describeError(fit, cells) + ")"
	}
	if withPhases && len(fit.Phases) > 1 {
		for i := range fit.Phases {
			lines = append(lines, describePhase(fit, i))
		}
	}
	if fit.AddSize != nil {
		lines = append(lines, "these sizes "+adviseSize(fit.AddSize))
	}
	return lines
}

func adviseSize(size *proto.InputSize) string {
	const advice = "cannot tell overhead from activations: add length %d at batch %d to the sweep, " +
		"unless the job pads all inputs to one size"
	return fmt.Sprintf(advice, size.SeqLen, size.Batch)
}

func describeSum(fit proto.Fit) string {
	first := fit.Phases[0]
	weights := findSharedWeights(fit)
	var parts []string
	if weights > 0 {
		parts = append(parts, describeBytes(weights)+" weights")
	}
	if len(fit.Phases) > 1 {
		parts = append(parts, describeContext(fit), fmt.Sprintf("the largest of %d phases", len(fit.Phases)))
		return joinParts(parts...)
	}
	if weights > 0 && fit.Context > 0 {
		parts = append(parts, describeBytes(first.Fixed()-weights+fit.Context)+" fixed overhead")
	} else {
		parts = append(parts, describeFixed(fit, first), describeContext(fit))
	}
	return joinParts(append(parts, describeActivations(first))...)
}

// findSharedWeights returns the weights if they were measured and every phase holds them, or else 0.
func findSharedWeights(fit proto.Fit) proto.Bytes {
	if slices.ContainsFunc(fit.Phases, func(p proto.Phase) bool { return p.Fixed() < fit.Weights }) {
		return 0
	}
	return fit.Weights
}

func describeFixed(fit proto.Fit, phase proto.Phase) string {
	switch {
	case fit.Weights == 0:
		return describeBytes(phase.Fixed()) + " weights (not measured) and other fixed memory"
	case findSharedWeights(fit) == 0:
		return describeBytes(phase.Fixed()) + " weights and other fixed memory"
	}
	return describeBytes(phase.Fixed()-fit.Weights) + " fixed"
}

func describeContext(fit proto.Fit) string {
	if fit.Context == 0 {
		return ""
	}
	return describeBytes(fit.Context) + " CUDA context"
}

func describeActivations(phase proto.Phase) string {
	if growth := describeTerms(phase.Terms); growth != "" {
		return "activations " + growth
	}
	return ""
}

func describeBytes(bytes proto.Bytes) string { return bytes.RoundUp(proto.MiB).InMiB() }

// joinParts adds up those parts that are not empty.
func joinParts(parts ...string) string {
	return strings.Join(lists.Keep(parts, func(part string) bool { return part != "" }), " + ")
}

// describeTerms writes those of the terms that grow with the input, in MiB. Each is rounded up to four digits.
func describeTerms(terms []proto.PhaseTerm) string {
	var parts []string
	for _, term := range terms {
		if mib := term.Bytes / float64(proto.MiB); !term.IsConstant() && mib != 0 {
			parts = append(parts, formatRoundedUp(mib)+describeVariable(term))
		}
	}
	return joinParts(parts...)
}

// mostDecimals is the most digits after the point that a coefficient is written with. A smaller one gets an exponent.
const mostDecimals = 15

func formatRoundedUp(value float64) string {
	decimals := max(0, 3-int(math.Floor(math.Log10(math.Abs(value)))))
	scale := math.Pow10(decimals)
	rounded := math.Ceil(value*scale) / scale
	if decimals > mostDecimals {
		return strconv.FormatFloat(rounded, 'g', 4, 64)
	}
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// describeVariable returns what a term is multiplied by, like *B*floor(L/16)^2.
func describeVariable(term proto.PhaseTerm) string {
	length := "L"
	if term.LengthStep > 1 {
		length = fmt.Sprintf("floor(L/%d)", term.LengthStep)
	}
	return describePower("B", term.BatchPower) + describePower(length, term.LengthPower)
}

func describePower(base string, power int) string {
	switch power {
	case 0:
		return ""
	case 1:
		return "*" + base
	}
	return fmt.Sprintf("*%s^%d", base, power)
}

// describeError says what the error was measured against. The fit's own is against the memory model, unless that is not
// sure of its peaks. It names the fit's domain too, if some row reaches beyond it.
func (b Breakdown) describeError(fit proto.Fit, cells []proto.CellReport) string {
	percent := func(share float64) string { return fmt.Sprintf("%.2f %%", 100*share) }
	worst, runs := compareWithRuns(fit, b.Rows[0].Coefficients, cells)
	ofRuns := percent(worst) + " against " + lists.Counted(runs, "run")
	ofModel := percent(fit.MaxError) + " against the memory model"
	isModelWorse := !fit.RunsOnly && fit.MaxError > worst && percent(fit.MaxError) != percent(worst)
	text := "worst error "
	switch {
	case runs > 0 && isModelWorse:
		text += ofRuns + " and " + ofModel
	case runs > 0:
		text += ofRuns
	case fit.RunsOnly || b.Rows[0].Origin == proto.OriginImported:
		text += percent(fit.MaxError) + " against the runs"
	default:
		text += ofModel
	}
	if slices.ContainsFunc(b.Rows, func(r Row) bool { return Area(overlap(r.Domain, fit.Domain)) < Area(r.Domain) }) {
		text += " at " + describeDomain(fit.Domain)
	}
	if fit.RunsOnly {
		text += ", not known between them"
	}
	return text
}

func describePhase(fit proto.Fit, index int) string {
	phase := fit.Phases[index]
	name := cmp.Or(phase.Name, fmt.Sprint("phase ", index+1))
	sum := joinParts(describeFixed(fit, phase), describeActivations(phase))
	return fmt.Sprintf("%s: %s%s", name, sum, describePeakSizes(fit, index))
}

// describePeakSizes gives the smallest and the largest batch size at which a phase is the peak, each with its lengths.
func describePeakSizes(fit proto.Fit, phase int) string {
	batches := spreadOver(fit.Domain.Batch, mostSearchedBatches)
	lengthsAt := func(batch int) string { return describePeakLengths(fit, phase, batch) }
	isPeak := func(batch int) bool { return lengthsAt(batch) != "" }
	first := slices.IndexFunc(batches, isPeak)
	if first < 0 {
		return ""
	}
	smallest := batches[first]
	slices.Reverse(batches)
	largest := batches[slices.IndexFunc(batches, isPeak)]
	if smallest == largest {
		return fmt.Sprintf("; the peak at batch %d (%s)", smallest, lengthsAt(smallest))
	}
	const between = "; the peak from batch %d (%s) to batch %d (%s)"
	return fmt.Sprintf(between, smallest, lengthsAt(smallest), largest, lengthsAt(largest))
}

// describePeakLengths returns the lengths at which a phase is the peak of a batch size, or "" if there are none.
func describePeakLengths(fit proto.Fit, phase, batch int) string {
	var ranges []proto.Range
	wasPeak := false
	for _, length := range spreadOver(fit.Domain.SeqLen, mostSearchedLengths) {
		_, largest := fit.Peak(length, batch)
		isPeak := largest == phase
		if isPeak && wasPeak {
			ranges[len(ranges)-1][1] = length
		} else if isPeak {
			ranges = append(ranges, proto.Range{length, length})
		}
		wasPeak = isPeak
	}
	if len(ranges) == 0 {
		return ""
	}
	if ranges[0] == fit.Domain.SeqLen {
		return "all lengths"
	}
	const mostRanges = 3
	texts := lists.Map(ranges, func(r proto.Range) string { return fmt.Sprintf("%d-%d", r[0], r[1]) })
	return "lengths " + lists.JoinFirst(texts, mostRanges)
}

// spreadOver returns all numbers of a range or, if it has more than most, that many in equal ratios.
func spreadOver(r proto.Range, most int) (numbers []int) {
	if r[1]-r[0] < most {
		for n := r[0]; n <= r[1]; n++ {
			numbers = append(numbers, n)
		}
		return numbers
	}
	for i := range most {
		ratio := math.Pow(float64(r[1])/float64(r[0]), float64(i)/float64(most-1))
		numbers = append(numbers, int(math.Round(float64(r[0])*ratio)))
	}
	return slices.Compact(numbers)
}
