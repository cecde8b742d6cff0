package trace

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) traceBoundaryCommand() *cobra.Command {
	var f replayFlags
	var on cli.CardFlags
	c := &cobra.Command{Use: "boundary TRACE...", Short: "Find how much GPU memory a recorded run needs", Args: cobra.MinimumNArgs(1),
		Long: `Find the boundary of a recorded run (the smallest quota from which on it fits) and the
cap to set for later runs. TRACE is a trace file, a PyTorch memory snapshot, or an HTML
page of memory_viz. An incomplete recording gets bounds instead. With several
recordings, such as a job's ranks, the one that needs most comes first.`,
		Example: "  fleetctl trace boundary L512_B1_c64.parquet\n  fleetctl trace boundary rank*.pickle",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := on.Resolve(); err != nil {
				return err
			}
			answers := make([]judged, len(args))
			progress, stop := cli.ShowProgress(a.Err, "")
			defer stop()
			for i, path := range args {
				progress("analyzing " + path)
				var err error
				if answers[i], err = judge(cmd.Context(), path, f, on.Card); err != nil {
					return err
				}
			}
			stop()
			if len(args) == 1 {
				return a.Show(answers[0].Answer, answers[0].write)
			}
			slices.SortStableFunc(answers, func(x, y judged) int { return cmp.Compare(y.result.Least(), x.result.Least()) })
			return a.Show(map[string]any{"traces": answers}, func(w io.Writer) { writeRanks(w, answers) })
		}}
	f.Add(c)
	f.addDevice(c)
	on.AddCardFlags(c)
	f.addExhaustive(c)
	return c
}

// judged is what was found for one of several recordings.
type judged struct {
	Trace string `json:"trace"`
	// Answer is the document that the recording has alone.
	Answer         any `json:"answer"`
	result         recording.Result
	question, kind string
	card           cards.Card
}

// limitNames says what each kind of quota limits.
var limitNames = map[string]string{
	"allocator": "a cap on PyTorch's allocator",
	"process":   "a limit on the whole process",
	"device":    "the GPU's free memory",
}

func judge(ctx context.Context, path string, f replayFlags, card cards.Card) (judged, error) {
	r, err := f.open(ctx, path)
	if err != nil {
		return judged{}, err
	}
	res, err := r.Analyze(endsWith(ctx))
	if err == nil {
		res = r.SizeFor(res, card, 0, endsWith(ctx))
	}
	return judged{kind: f.Kind, card: card, Trace: path, Answer: res.Document(), result: res, question: f.Describe(limitNames[f.Kind], r.Meta)}, err
}

func (j *judged) write(w io.Writer) {
	res, b := &j.result, j.result.Bounds
	t := cli.NewTable(w)
	// A real recording without --gpu lists the cards that are large enough instead.
	isJudged := res.Fits != "" && (j.card.Usable > 0 || res.Virtual)
	if isJudged && res.Fits != recording.Yes {
		t.Field("fits", res.Fit.String())
	}
	switch {
	case res.Exact() && res.Estimate > 0 && j.kind == string(proto.QuotaAllocator):
		t.Field("boundary", res.DescribeEstimatedBoundary())
	case res.Exact():
		t.AddBoundary(res.Least(), j.kind)
	default:
		t.Row("boundary", "not known from this recording")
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
	if res.Cap > 0 {
		t.AddSize(recording.OnCard(res.Evidence, j.card), j.card, res.CapCaveat())
	}
	if isJudged && res.Fits == recording.Yes {
		t.Field("fits", res.Fit.String())
	}
	t.Field("uncapped", res.DescribeUncapped())
	if res.Exact() && !res.HasLargerTestRun() {
		t.AddEdges(res.Boundary.Boundary)
	}
	if res.ByDefault > 0 {
		t.Row("by default", cli.MiB(res.ByDefault)+", under the allocator's default settings")
	}
	t.Field("applies to", j.question)
	if res.Exact() && res.Layout {
		t.Row("note", "the boundary can move with the addresses that the driver assigns, usually by a few MiB")
	}
	if res.Estimate > 0 {
		t.Row("estimate", "about "+cli.MiB(res.Estimate)+" of GPU memory, CUDA context included")
	}
	t.Fields("guessed", lists.Map(res.Guessed, cli.OneLine))
	t.Fields("warning", res.Warnings)
	t.Fields("note", res.Notes)
	if !res.Exact() {
		t.Field("next", b.RecordNext)
	}
	t.Flush()
}

// writeRanks compares recordings.
func writeRanks(w io.Writer, answers []judged) {
	t := cli.NewTable(w, "TRACE", "BOUNDARY", "NO-RETRY", "FAIL BANDS", "CAP")
	partial := false
	for _, j := range answers {
		partial = partial || !j.result.Exact() || !j.result.BandsKnown || len(j.result.Warnings) > 0
		if b := j.result.Bounds; b != nil {
			text := "at least " + cli.MiB(b.AtLeast)
			if b.AtMost != nil {
				text += ", at most " + cli.MiB(*b.AtMost)
			}
			t.Row(j.Trace, text, "", "unknown", cli.MiB(j.result.Cap))
			continue
		}
		t.Row(j.Trace, cli.MiB(j.result.Least()), cli.MiB(j.result.NoRetry), cli.ShortBands(j.result.Boundary.Boundary), cli.MiB(j.result.Cap))
	}
	t.Flush()
	if partial {
		cli.WriteNote(w, "", "note: some of these answers have caveats; name one recording alone to see them")
	}
}
