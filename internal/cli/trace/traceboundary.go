package trace

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) traceBoundaryCommand() *cobra.Command {
	var f ReplayFlags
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
				if answers[i], err = Judge(cmd.Context(), path, f); err != nil {
					return err
				}
			}
			switch {
			case len(args) > 1:
				return a.writeRanks(answers)
			case a.JSON:
				return cli.WriteJSON(a.Out, answers[0].Answer)
			}
			return answers[0].Verdict.write(a.Out, answers[0].question)
		}}
	f.Add(c, false)
	f.addDevice(c)
	return c
}

// judged is what was found for one of several recordings.
type judged struct {
	Trace string `json:"trace"`
	// Answer is the document that the recording has alone.
	Answer   any `json:"answer"`
	Verdict  Verdict
	question string
}

// Judge opens a recording and maps it.
func Judge(ctx context.Context, path string, f ReplayFlags) (judged, error) {
	r, err := openReplay(path, f)
	if err != nil {
		return judged{}, err
	}
	r.stop = endsWith(ctx)
	if _, err := r.checked(); err != nil {
		return judged{}, err
	}
	v, err := r.judge(ctx)
	j := judged{Trace: path, Answer: v, Verdict: v, question: r.Question(string(r.Kind)+" quotas", f.Env)}
	if v.Bounds != nil {
		j.Answer = v.Bounds
	}
	return j, err
}

// needs is the quota that the run needs for certain.
func (j *judged) needs() proto.Bytes {
	if j.Verdict.Bounds != nil {
		return j.Verdict.Bounds.AtLeast
	}
	return j.Verdict.Boundary.Boundary
}

// writeRanks compares recordings.
func (a *app) writeRanks(answers []judged) error {
	slices.SortStableFunc(answers, func(x, y judged) int { return cmp.Compare(y.needs(), x.needs()) })
	if a.JSON {
		return cli.WriteJSON(a.Out, map[string]any{"traces": answers})
	}
	return writeRanks(a.Out, answers)
}

func writeRanks(w io.Writer, answers []judged) error {
	t := cli.NewTable(w, "TRACE", "BOUNDARY", "NO-RETRY", "FAIL BANDS")
	partial := false
	for _, j := range answers {
		if b := j.Verdict.Bounds; b != nil {
			partial = true
			text := "at least " + cli.MiB(b.AtLeast)
			if b.AtMost != nil {
				text += ", at most " + cli.MiB(*b.AtMost)
			}
			t.Row(j.Trace, text, "", "unknown")
			continue
		}
		t.Row(j.Trace, cli.MiB(j.Verdict.Boundary.Boundary), cli.MiB(j.Verdict.NoRetry), cli.ShortBands(j.Verdict.Boundary))
	}
	if err := t.Flush(); err != nil || !partial {
		return err
	}
	return cli.WriteNote(w, "", "note: name a recording alone to see why its boundary is not known")
}
