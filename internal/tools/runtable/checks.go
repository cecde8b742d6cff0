package runtable

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// maxExamples is how many runs a note names.
const maxExamples = 8

// checkImport holds a group's rows against what else is claimed of such runs: a
// rule of thumb that is passed around, and each other.
func checkImport(rows []Row) []string {
	var asks, notes []string
	for _, r := range rows {
		p := r.Point
		if p.Weights == 0 || p.Reserved == 0 || p.Batch != 1 {
			continue
		}
		asked := p.Weights + int64(p.SeqLen)*int64(8*proto.GiB)/256 + int64(8*proto.GiB)
		if off := float64(asked)/float64(p.Reserved) - 1; (off > 0.1 || off < -0.02) && len(asks) < maxExamples {
			asks = append(asks, fmt.Sprintf("%.1f GiB at L%d where %.1f GiB were reserved (%+.0f %%)", inGiB(asked), p.SeqLen, inGiB(p.Reserved), 100*off))
		}
	}
	if len(asks) > 0 {
		notes = append(notes, "the rule of thumb weights + seq_len/256 * 8 GiB + 8 GiB does not match these runs: it asks for "+strings.Join(asks, ", "))
	}
	sizes := groupBySize(rows)
	return slices.Concat(notes, disagreeing(sizes), belowReserved(sizes))
}

// groupBySize returns the runs of each length and batch, smaller ones first.
func groupBySize(rows []Row) [][]Row {
	groups := lists.Group(rows, func(r Row) [2]int { return [2]int{r.Point.SeqLen, r.Point.Batch} })
	slices.SortFunc(groups, func(a, b []Row) int {
		return cmp.Or(a[0].Point.Batch-b[0].Point.Batch, a[0].Point.SeqLen-b[0].Point.SeqLen)
	})
	return groups
}

// disagreeing finds runs of one length and batch whose process peaks lie further
// apart than rounding explains.
func disagreeing(sizes [][]Row) []string {
	var places []string
	for _, runs := range sizes {
		var least, most fit.Point
		for _, r := range runs {
			p := r.Point
			if p.Process > 0 && (least.Process == 0 || p.Process < least.Process) {
				least = p
			}
			if p.Process > most.Process {
				most = p
			}
		}
		if most.Process-least.Process > least.Rounding+most.Rounding+int64(proto.MiB) && len(places) < maxExamples {
			places = append(places, fmt.Sprintf("%.1f and %.1f GiB at L%d B%d", inGiB(least.Process), inGiB(most.Process), most.SeqLen, most.Batch))
		}
	}
	if len(places) == 0 {
		return nil
	}
	return []string{"runs of one length and batch disagree on the process peak: " + strings.Join(places, ", ") +
		": one measurement missed the peak, or the runs had different settings; plan for the larger"}
}

// lessThanWeights finds weights that are claimed and do not fit into what a run
// of length zero would take.
func lessThanWeights(points []fit.Point, models []fit.Model) []string {
	var claimed int64
	for _, p := range points {
		claimed = max(claimed, p.Weights)
	}
	for _, m := range models {
		if m.Target != fit.Allocated {
			continue
		}
		var fixed float64
		for _, t := range m.Terms {
			if t.Name != "BL" && t.Name != "BL2" && t.Name != "BL3" {
				fixed += t.Value
			}
		}
		if fixed < 0.99*float64(claimed) {
			return []string{fmt.Sprintf("the peaks contradict the weights column: extended to length 0 they come to %.1f GiB, less than the stated %.1f GiB of weights",
				inGiB(int64(fixed)), inGiB(claimed))}
		}
	}
	return nil
}

// belowReserved finds processes that are said to hold less than their own cache.
func belowReserved(sizes [][]Row) (notes []string) {
	for _, runs := range sizes {
		m := slices.MaxFunc(runs, func(a, b Row) int { return cmp.Compare(a.Point.Reserved, b.Point.Reserved) })
		for _, r := range runs {
			if p, q := r.Point, m.Point; p.Process > 0 && p.Process+p.Rounding+q.Rounding+int64(proto.MiB) < q.Reserved && len(notes) < maxExamples {
				notes = append(notes, fmt.Sprintf("L%d B%d: the process peak (line %d, %.2f GiB) is below what PyTorch reserved (line %d, %.2f GiB): sampling, as with nvidia-smi, can miss peaks",
					p.SeqLen, p.Batch, r.Line, inGiB(p.Process), m.Line, inGiB(q.Reserved)))
			}
		}
	}
	return notes
}

// outOfCard says of runs that ran out of memory what the fit expects there, and
// where that is less than what passed.
func outOfCard(rows []Row, models []fit.Model) []string {
	m := models[len(models)-1]
	most := map[[2]int]bool{}
	var places []string
	odd := ""
	for _, r := range rows {
		at := [2]int{r.Point.SeqLen, r.Point.Batch}
		if r.LeftOut != OutOfCard || most[at] {
			continue
		}
		most[at] = true
		expected := m.Predict(at[0], at[1])
		places = append(places, fmt.Sprintf("L%d B%d (%.1f GiB %s expected)", at[0], at[1], inGiB(expected.Value), m.Target))
		isLarger := func(o Row) bool { return o.LeftOut == "" && o.Point.SeqLen >= at[0] && o.Point.Batch >= at[1] }
		if odd == "" && len(places) <= maxExamples && slices.ContainsFunc(rows, isLarger) {
			odd = fmt.Sprintf("; L%d B%d is no larger than runs that passed: another process used the card, or it was a smaller card", at[0], at[1])
		}
	}
	if len(places) == 0 {
		return nil
	}
	return []string{didNotFit + lists.JoinFirst(places, maxExamples) + odd}
}

// didNotFit begins the note that lists the runs which ran out of memory. Saved fits have it, so it can never change.
const didNotFit = "did not fit the card: "

// IsOutOfMemoryNote reports whether a note of a fit lists the runs that ran out of memory.
func IsOutOfMemoryNote(note string) bool { return strings.HasPrefix(note, didNotFit) }

func inGiB(b int64) float64 { return float64(b) / float64(proto.GiB) }
