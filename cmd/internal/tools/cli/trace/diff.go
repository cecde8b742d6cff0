package trace

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
)

type diffOptions struct {
	replayFlags
	margin, format string
	limit          int
}

// diffDocument is the answer of `trace diff`.
type diffDocument struct {
	memprofile.Verdict
	Before diffSide            `json:"before"`
	After  diffSide            `json:"after"`
	Lines  []memprofile.Change `json:"lines"`
	Notes  []string            `json:"notes,omitempty"`
}

type diffSide struct {
	File string `json:"file"`
	memprofile.Need

	summary memprofile.Summary
	setup   [3]string // see setupNames
	notes   []string
}

var setupNames = [3]string{"allocator settings", "GPUs", "PyTorch versions"}

func (a *app) traceDiffCommand() *cobra.Command {
	o := diffOptions{margin: "16MiB"}
	c := &cobra.Command{Use: "diff BEFORE AFTER", Short: "Compare two recordings: how much more memory, and from which lines", Args: cobra.ExactArgs(2),
		Long: `Diff compares the boundaries of two recordings, and what each line holds at their
peaks. Lines are matched by what they call and allocate, so shifted line numbers and
another checkout folder do not count as changes.

It exits with 3 if AFTER needs more than BEFORE plus --margin. If a recording is
incomplete, the lower bounds are compared and the result is marked; it also exits
with 3 if AFTER's job failed, or only AFTER ran out of memory.`,
		Example: "  fleetctl trace diff main.parquet branch.parquet\n  fleetctl trace diff main.parquet branch.parquet --margin 100MiB --format markdown",
		RunE:    func(cmd *cobra.Command, args []string) error { return a.runDiff(cmd.Context(), args, o) }}
	cli.AmountFlag(c, &o.margin, "margin", "increase of the boundary that is still accepted")
	c.Flags().StringVar(&o.format, "format", "table", "table, json or markdown")
	addLimitFlag(c, &o.limit, 10)
	o.addDevice(c)
	return c
}

func (a *app) runDiff(ctx context.Context, paths []string, o diffOptions) error {
	margin, err := proto.ParseBytes(o.margin)
	switch {
	case err != nil:
		return exitcode.Usagef("--margin: %w", err)
	case !slices.Contains([]string{"table", "json", "markdown"}, o.format):
		return exitcode.Usagef("--format must be table, json or markdown, not %q", o.format)
	case a.JSON && o.format == "markdown":
		return exitcode.Usagef("--json and --format markdown cannot be used together")
	}
	var d diffDocument
	for i, side := range []*diffSide{&d.Before, &d.After} {
		if *side, err = a.readSide(ctx, paths[i], o.device); err != nil {
			return err
		}
	}
	d.Verdict, d.Lines = memprofile.CompareNeeds(d.Before.Need, d.After.Need, margin), memprofile.Diff(d.Before.summary, d.After.summary)
	d.addNotes()
	switch {
	case a.JSON || o.format == "json":
		err = cli.WriteJSON(a.Out, d)
	case o.format == "markdown":
		d.writeMarkdown(a.Out, o.limit)
	default:
		d.writeTable(a.Out, o.limit)
	}
	if err == nil && d.Regression {
		return exitcode.Silent(exitcode.Partial)
	}
	return err
}

func (a *app) readSide(ctx context.Context, path, device string) (diffSide, error) {
	rec, err := a.readDevice(path, device)
	if err != nil {
		return diffSide{}, err
	}
	s := diffSide{File: path, summary: memprofile.Summarize(rec)}
	run, err := recording.New(rec, endsWith(ctx))
	if err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	result, err := run.FindBoundary(endsWith(ctx))
	if err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	s.AtLeast, s.AtMost, s.notes = result.Least(), new(result.Least()), result.Notes
	s.setup = [3]string{cmp.Or(run.Conf(), "default"), run.Meta.Stack.GPU, run.Meta.Stack.Torch}
	if b := result.Bounds; b != nil {
		s.AtMost, s.OutOfMemory, s.notes = b.AtMost, b.Refused != nil, append(s.notes, b.Reason)
		s.Failed = b.Failed
	}
	if growth := run.FindGrowth(); growth != nil {
		s.notes = append(s.notes, growth.DescribeCause())
	}
	if !s.summary.HasStacks {
		s.notes = append(s.notes, "no Python stacks, so lines cannot be compared; record with fleetctl measure")
	}
	return s, nil
}

func (d *diffDocument) addNotes() {
	for _, note := range d.Before.notes {
		if slices.Contains(d.After.notes, note) {
			d.Notes = append(d.Notes, "both recordings: "+note)
		} else {
			d.Notes = append(d.Notes, d.Before.File+": "+note)
		}
	}
	for _, note := range d.After.notes {
		if !slices.Contains(d.Before.notes, note) {
			d.Notes = append(d.Notes, d.After.File+": "+note)
		}
	}
	for i, name := range setupNames {
		if before, after := d.Before.setup[i], d.After.setup[i]; before != after && before != "" && after != "" {
			d.Notes = append(d.Notes, fmt.Sprintf("the %s differ: %s before, %s after", name, before, after))
		}
	}
	if before, after := d.Before.summary, d.After.summary; memprofile.PeakMoved(before, after) {
		d.Notes = append(d.Notes, fmt.Sprintf("the peak was %s and is now %s, so lines that were not edited can differ too", before.Peak.Phrase(), after.Peak.Phrase()))
	}
}
