package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// YesFlag adds --yes to a command that takes something back.
func YesFlag(c *cobra.Command) *bool {
	return c.Flags().Bool("yes", false, "do it; without this, only show what would change")
}

// Retract shows what a request would change, and carries it out if yes is set.
func (a *App) Retract(ctx context.Context, client *api.Client, r coordinator.RetractRequest, yes bool) error {
	ask := func(ctx context.Context) (coordinator.Retraction, error) { return client.Retract(ctx, r) }
	r.DryRun = true
	result, err := UntilLeader(ctx, ask)
	if HasCode(err, api.CodeRefused) {
		return exitcode.WrongInput(err)
	}
	if err != nil {
		return a.Explain(err)
	}
	if !a.JSON {
		WriteNotes(a.Out, "", "", describeRetraction(result))
	}
	if !yes {
		return a.Print(result, "Nothing was changed. To do it, add --yes.\n")
	}
	if out, ok := a.Out.(*CheckedWriter); ok && out.err.Load() != nil {
		return fmt.Errorf("nothing was changed, because the preview could not be written: %w", *out.err.Load())
	}
	preview := result.Preview
	r.DryRun, r.Seen = false, result.Index
	if result, err = UntilLeader(ctx, ask); err != nil {
		return a.Explain(err)
	}
	result.Preview = preview
	return a.Print(result, "Done.\n")
}

func describeRetraction(r coordinator.Retraction) []string {
	lines := lists.Map(r.Sweeps, func(id proto.MatrixID) string { return "remove the sweep " + string(id) })
	for _, count := range []struct {
		n      int
		format string
	}{
		{r.Lost, "discard the result of %s"}, {r.Reverted, "go back to the previous result of %s"},
		{r.Rerun, "predict or measure %s again, since a retracted recording was used"},
		{r.Kept, "keep the recordings of %s for as long as other sweeps are predicted from them; if they are wrong, use fleetctl matrix retract instead"},
	} {
		if count.n > 0 {
			lines = append(lines, fmt.Sprintf(count.format, lists.Counted(count.n, "cell")))
		}
	}
	for _, list := range []struct {
		groups []coordinator.FormulaGroup
		verb   string
	}{{r.Refitted, "refit the formulas for "}, {r.Restored, "go back to the previous import for "}, {r.Withdrawn, "withdraw the formulas for "}} {
		for _, g := range list.groups {
			lines = append(lines, list.verb+OneLine(GroupTitle(g.Group)))
		}
	}
	if len(r.Refitted)+len(r.Restored)+len(r.Withdrawn) > 0 {
		lines = append(lines, "keep the earlier revisions, for clients that pinned them")
	}
	for _, driver := range r.StillUsed {
		lines = append(lines, fmt.Sprintf("warning: GPUs still have driver %s, and driver=all may fall below what jobs need there. Keep those nodes out of "+
			"service until an agent on one has run the matrix again; if they are gone for good, run fleetctl agents forget", OneLine(driver)))
	}
	if r.Traces > 0 {
		lines = append(lines, fmt.Sprintf("leave %s in the trace store unused, for fleetctl trace gc to delete",
			lists.Counted(r.Traces, "object")))
	}
	return append(lines, DescribePreview(r.Preview)...)
}

// DescribePreview returns a line for each job whose amounts change. The preview may be nil.
func DescribePreview(p *coordinator.Preview) (lines []string) {
	if p == nil {
		return nil
	}
	amount := func(b proto.Bytes) string {
		if b == 0 {
			return "none"
		}
		return b.InMiB()
	}
	for _, c := range p.Changes {
		job := GroupTitle(proto.Group{Workload: c.Cell.Workload, GPU: c.Cell.GPU, Driver: c.Cell.Driver, ChunkSize: c.Cell.ChunkSize, Env: c.Cell.Env})
		line := fmt.Sprintf("%s, length %d, batch %d: the reserve goes from %s to %s", OneLine(job), c.Cell.SeqLen, c.Cell.Batch, amount(c.ReserveBefore), amount(c.ReserveAfter))
		if by := c.ReserveAfter - c.ReserveBefore; c.ReserveBefore > 0 && c.ReserveAfter > 0 {
			line += fmt.Sprintf(" (%+d MiB)", int64(by/proto.MiB))
		}
		if c.CapBefore != c.CapAfter {
			line += fmt.Sprintf(", and the cap from %s to %s", amount(c.CapBefore), amount(c.CapAfter))
		}
		lines = append(lines, line)
	}
	lines = append(lines, lists.Map(p.Formulas, describeFormulaChange)...)
	if p.FormulasSkipped > 0 {
		jobs := lists.Counted(p.FormulasSkipped, "job")
		lines = append(lines, fmt.Sprintf("the formulas of %s could not be fitted ahead, and may change", jobs))
	}
	switch {
	case p.NoAnswerChanges:
		lines = []string{"no answer changes for the cards, drivers and torch versions that the fleet has now"}
	case p.Skipped > 0:
		lines = append(lines, fmt.Sprintf("the amounts of %s were not compared, and may change too",
			lists.Counted(p.Skipped, "more job")))
	case len(lines) == 0:
		lines = []string{"no cap or reserve changes for driver=all, at the largest sizes of the jobs concerned"}
	}
	return lines
}

func describeFormulaChange(c coordinator.FormulaChange) string {
	var changes []string
	if c.Fall > 0 {
		changes = append(changes, "falls by up to "+c.Fall.InMiB())
	}
	if c.Rise > 0 {
		changes = append(changes, "rises by up to "+c.Rise.InMiB())
	}
	switch c.After {
	case c.Before:
	case proto.Domain{}:
		changes = append(changes, "is no longer served")
	default:
		changes = append(changes, fmt.Sprintf("covers lengths %s at batches %s instead of %s at %s",
			Span(c.After.SeqLen), Span(c.After.Batch), Span(c.Before.SeqLen), Span(c.Before.Batch)))
	}
	return OneLine(GroupTitle(c.Group)) + ": the formula for the reserve " + strings.Join(changes, ", and ")
}
