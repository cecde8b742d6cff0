package fit

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

// billRow is where the memory of one run's process went. The four parts are
// differences of what was measured, and add up to the process peak.
type billRow struct {
	run                                 fit.Point
	weights, activations, cache, beside int64
}

// billOf takes apart the smallest runs of a group of which all three peaks were
// measured; more is set where there are others. Weights are the fitted term, which is the claimed amount where that fits.
func billOf(g tablefit.GroupFit) (rows []billRow, more bool) {
	weights := int64(0)
	for _, c := range g.Coefficients {
		for _, t := range c.Terms {
			if c.Target == string(fit.Allocated) && t.Name == "weights" {
				weights = int64(t.Value + 0.5)
			}
		}
	}
	var runs []*fit.Point
	for i, r := range g.Rows {
		if p := r.Point; r.LeftOut == "" && weights != 0 && p.Allocated != 0 && p.Reserved != 0 && p.Process != 0 {
			runs = append(runs, &g.Rows[i].Point)
		}
	}
	slices.SortStableFunc(runs, func(a, b *fit.Point) int { return cmp.Or(a.Batch-b.Batch, a.SeqLen-b.SeqLen) })
	seen := map[string]bool{}
	for _, p := range runs {
		row := billRow{*p, weights, p.Allocated - weights, p.Reserved - p.Allocated, p.Process - p.Reserved}
		if shown := row.shown(); !seen[shown] {
			if len(rows) == mostBilled {
				return rows, true
			}
			rows, seen[shown] = append(rows, row), true
		}
	}
	return rows, false
}

// shown is all that a table shows of a row, to the last digit.
func (r billRow) shown() string {
	return fmt.Sprint(r.run.SeqLen, r.run.Batch, twoDigits(r.activations), twoDigits(r.cache), twoDigits(r.beside), twoDigits(r.run.Process))
}

// mostBilled is how many runs of a group are shown; a file may hold thousands.
const mostBilled = 16

// writeBill answers in GiB where a process's memory goes, and how much of it is
// missing from a quota that counts the weights alone.
func writeBill(w io.Writer, g tablefit.GroupFit) {
	rows, more := billOf(g)
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w, "  where the memory of a process goes, in GiB:")
	t := cli.NewTable(w, "  LENGTH", "BATCH", "WEIGHTS", "+ ACTIVATIONS", "+ CACHE", "+ OUTSIDE PYTORCH", "= PROCESS", "ABOVE STATED WEIGHTS")
	for _, r := range rows {
		more := ""
		if claim := r.run.Weights; claim > 0 {
			more = fmt.Sprintf("%.2f over %.2f", cli.InGiB(r.run.Process-claim), cli.InGiB(claim))
		}
		t.Row(fmt.Sprintf("  %d", r.run.SeqLen), fmt.Sprint(r.run.Batch), twoDigits(r.weights), twoDigits(r.activations), twoDigits(r.cache),
			twoDigits(r.beside), twoDigits(r.run.Process), more)
	}
	t.Flush()
	if more {
		fmt.Fprintln(w, "  and more; --explain lists all runs")
	}
	cli.WriteNote(w, "  ", billText(rows))
}

// billText says the account of the run that misses most in words.
func billText(rows []billRow) string {
	worst := slices.MaxFunc(rows, func(a, b billRow) int { return cmp.Compare(a.run.Process-a.run.Weights, b.run.Process-b.run.Weights) })
	p := worst.run
	text := fmt.Sprintf("at L%d B%d a process takes %s GiB: %s GiB of weights, %s GiB of activations and other tensors, "+
		"%s GiB that PyTorch's allocator keeps cached, %s GiB outside PyTorch (context, modules, libraries)",
		p.SeqLen, p.Batch, twoDigits(p.Process), twoDigits(worst.weights), twoDigits(worst.activations), twoDigits(worst.cache), twoDigits(worst.beside))
	if p.Weights > 0 && p.Weights-worst.weights > p.Weights/100 {
		text += fmt.Sprintf("; the table states %.2f GiB of weights, %.2f GiB more than the peaks allow", cli.InGiB(p.Weights), cli.InGiB(p.Weights-worst.weights))
	}
	return text
}

func twoDigits(b int64) string { return fmt.Sprintf("%.2f", cli.InGiB(b)) }
