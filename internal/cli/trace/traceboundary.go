package trace

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/recording"
)

func (a *app) traceBoundaryCommand() *cobra.Command {
	var f replayFlags
	c := &cobra.Command{Use: "boundary TRACE...", Short: "Map a recorded run's outcome over all quotas", Args: cobra.MinimumNArgs(1),
		Long: `Boundary says which quotas a recorded run needs. TRACE is a trace file or a memory
snapshot of PyTorch (torch.cuda.memory._dump_snapshot). Where the recording lacks a
part of the run, the answer is what the boundary lies between, and why. Of several
recordings, those of a job's ranks for example, the one that needs most comes first.`,
		Example: "  fleetctl trace boundary L512_B1_c64.parquet\n  fleetctl trace boundary rank*.pickle",
		RunE: func(cmd *cobra.Command, args []string) error {
			answers := make([]judged, len(args))
			for i, path := range args {
				var err error
				if answers[i], err = judge(cmd.Context(), path, f); err != nil {
					return err
				}
			}
			switch {
			case len(args) > 1:
				return a.writeRanks(answers)
			case a.JSON:
				return cli.WriteJSON(a.Out, answers[0].Answer)
			}
			return answers[0].write(a.Out)
		}}
	f.Add(c)
	f.addDevice(c)
	return c
}

// judged is what was found for one of several recordings.
type judged struct {
	Trace string `json:"trace"`
	// Answer is the document that the recording has alone.
	Answer   any `json:"answer"`
	result   recording.Result
	question string
}

func judge(ctx context.Context, path string, f replayFlags) (judged, error) {
	r, err := f.open(ctx, path)
	if err != nil {
		return judged{}, err
	}
	res, err := r.Analyze(endsWith(ctx))
	return judged{Trace: path, Answer: res.Document(), result: res, question: f.Describe(f.Kind+" quotas", r.Meta)}, err
}

func (j *judged) write(w io.Writer) error {
	res, b := &j.result, j.result.Bounds
	var t *cli.Table
	if res.Exact() {
		t = cli.BoundaryTable(w, res.Boundary.Boundary)
	} else {
		t = cli.NewTable(w, "boundary", "not known from this recording")
		t.Row("at least", cli.MiB(b.AtLeast))
		if b.AtMost != nil {
			t.Row("at most", cli.MiB(*b.AtMost))
		}
		if b.Refused != nil {
			t.Field("refused", b.Refused.String())
			t.Field("settings", b.DescribeSettings())
		}
		t.Field("why", b.Reason)
	}
	if res.ByDefault > 0 {
		t.Row("by default", cli.MiB(res.ByDefault)+", under the allocator's default settings")
	}
	t.Row("of", j.question)
	if res.Exact() {
		t.Row("replays", fmt.Sprint(res.Replays))
	}
	if res.Exact() && res.Layout {
		t.Row("note", "depends on the addresses that the driver hands out")
	}
	if res.Cap > 0 {
		t.Row("cap", cli.MiB(res.Cap)+" (recommended limit for PyTorch's allocator)")
	}
	for _, warning := range res.Warnings {
		t.Field("warning", warning)
	}
	for _, note := range res.Notes {
		t.Field("note", note)
	}
	if !res.Exact() {
		t.Field("next", b.RecordNext)
	}
	return t.Flush()
}

// writeRanks compares recordings.
func (a *app) writeRanks(answers []judged) error {
	slices.SortStableFunc(answers, func(x, y judged) int { return cmp.Compare(y.result.Least(), x.result.Least()) })
	if a.JSON {
		return cli.WriteJSON(a.Out, map[string]any{"traces": answers})
	}
	return writeRanks(a.Out, answers)
}

func writeRanks(w io.Writer, answers []judged) error {
	t := cli.NewTable(w, "TRACE", "BOUNDARY", "NO-RETRY", "FAIL BANDS")
	partial := false
	for _, j := range answers {
		if b := j.result.Bounds; b != nil {
			partial = true
			text := "at least " + cli.MiB(b.AtLeast)
			if b.AtMost != nil {
				text += ", at most " + cli.MiB(*b.AtMost)
			}
			t.Row(j.Trace, text, "", "unknown")
			continue
		}
		t.Row(j.Trace, cli.MiB(j.result.Least()), cli.MiB(j.result.NoRetry), cli.ShortBands(j.result.Boundary.Boundary))
	}
	if err := t.Flush(); err != nil || !partial {
		return err
	}
	return cli.WriteNote(w, "", "note: name a recording alone to see why its boundary is not known")
}
