package quota

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/quotaflags"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// request holds the flags of a quota command.
type request struct {
	quotaflags.Question
	inputs  quotaflags.Inputs
	explain bool
	measure bool
	reader  quotaflags.Reader
	command *cobra.Command
}

func (q *request) addFlags(c *cobra.Command, length, batch bool) {
	q.command = c
	q.Add(c, length, batch)
	q.AddCardMemory(c)
	c.Flags().StringVar(&q.Torch, "torch", "",
		"the job's version of PyTorch, like 2.6; the answer then suits that version")
	cli.ExplainFlag(c, &q.explain, "the boundary, the margins, the evidence and (also with --json) remedies")
}

// encode returns the API's parameters. Advice takes replays, so it is asked for only when it is shown.
func (q *request) encode(advice bool) url.Values {
	values := q.Values()
	if advice || q.explain {
		values.Set("advice", "true")
	}
	return values
}

// setReader says whether the answer goes to a screen, or to a program.
func (q *request) setReader(isScreen bool) {
	q.reader = quotaflags.Program
	if isScreen {
		q.reader = quotaflags.Person
	}
}

// prepare reads and checks the flags of a question about a job. Built-in answers are for
// this machine's card, if the job is to run here.
func (a *app) prepare(ctx context.Context, q *request, runsHere bool) error {
	if err := q.inputs.Read(a.App, &q.Question); err != nil {
		return err
	}
	if runsHere && a.HasNoFleet(ctx) {
		q.UseLocalCard()
	}
	return q.Check(true, true)
}

func (a *app) quotaRecommendCommand() *cobra.Command {
	var q request
	var form formFlags
	c := &cobra.Command{Use: "recommend", Short: "How much GPU memory a job needs", Args: cobra.NoArgs,
		Long: `Say how much GPU memory to reserve for a job, and which cap to set.

One length means one input per process. A job that works through many inputs needs
more: give a range, a list or a file, and describe its loop with the flags below.

An answer that is not trusted is shown only on the screen, as an estimate and with the exit
code 3. With --json or --format it is refused, unless you add --allow-untrusted.

--measure has the fleet run exactly this size with these settings, waits, and prints the
tested quota. It needs a write token, and runs nothing if the size has been tested.

--format prints lines for a shell or a scheduler. Without --driver, they hold under every driver:`,
		Example: "  fleetctl quota recommend --seq-len 384 --gpu \"RTX 5090\"\n" +
			"  fleetctl quota recommend --seq-len 384 --format slurm\n" +
			"  fleetctl quota recommend --lengths proteins.fasta --max-tokens-per-batch 1024",
		RunE: func(cmd *cobra.Command, _ []string) error { return a.recommend(cmd.Context(), &q, &form) }}
	q.addFlags(c, false, true)
	q.AddExtrapolate(c)
	q.inputs.Add(c)
	c.Flags().BoolVar(&q.measure, measureFlag, false, "have the fleet measure this size first, and wait for that")
	c.Flags().Lookup("kind").Usage = "kind of quota: allocator, process or device (default allocator; process for --format hami and mps)"
	form.add(c)
	a.TrustFlags(c)
	return c
}

func (a *app) recommend(ctx context.Context, q *request, form *formFlags) (err error) {
	if err := form.check(&q.Question, a.JSON); err != nil {
		return err
	}
	q.setReader(form.Format == formatTable)
	runsHere := slices.Contains([]string{formatTable, formatJSON, jobspec.Env}, form.Format)
	if err := a.prepare(ctx, q, runsHere && !q.measure); err != nil {
		return err
	}
	ask := func() (api.Recommendation, error) {
		return quotaflags.Ask(ctx, a.App, q.reader, q.encode(form.Format == formatTable), q.askFor(form))
	}
	inheritsVariables := form.Format == jobspec.Env || form.Format == jobspec.Slurm
	if q.measure {
		if err := a.measure(ctx, q, inheritsVariables); err != nil {
			return err
		}
	}

	var r api.Recommendation
	if inheritsVariables {
		r, err = q.AskUnder(quotaflags.OwnEnvironment, ask)
	} else {
		r, err = ask()
	}
	if err != nil {
		quotaflags.RewordMeasuring(err, q.measureCommand(""))
		return a.explainRefusal(ctx, q, err)
	}
	switch form.Format {
	case formatJSON:
		return a.writeJSON(r, r.Warnings())
	case formatTable:
		s := a.newScreen(q, r)
		if s.r.OverCard() {
			s.tooLong = a.describeTooLong(ctx, q, s.r.CardTotal, !r.Advice.HasFittingRemedy())
		}
		return s.writeRecommendation()
	}
	a.Warn(r.Warnings()...) // eval and kubectl show no comments
	a.Warn(q.WarnOfMemory(r))
	if inheritsVariables {
		for _, name := range listUncoveredSettings(r) {
			fmt.Fprintf(a.Err, "warning: the cap is not for this shell's %s: unset it before you use these lines, or pass it with --env\n", name)
		}
	}
	if err = form.write(a.Out, r); err != nil && r.OverCard() {
		err = q.addTooLong(err, a.describeTooLong(ctx, q, r.CardTotal, false))
	}
	return exitcode.WrongInput(err)
}

// askFor returns the call that gets the answer for a format. It asks again where the first answer does not serve it.
func (q *request) askFor(form *formFlags) quotaflags.Call[api.Recommendation] {
	isLines := form.Format != formatTable && form.Format != formatJSON
	return func(c *api.Client, ctx context.Context, values url.Values) (api.Recommendation, error) {
		values = maps.Clone(values)
		r, err := q.inputs.Ask(c, ctx, values)
		if isLines && q.Driver == "" && cli.HasCode(err, answer.Ambiguous) {
			q.Driver = answer.AllDrivers // the job may start on any node
			values.Set("driver", q.Driver)
			r, err = q.inputs.Ask(c, ctx, values)
		}
		isTooLarge := err == nil && r.OverCard() && r.CardName != ""
		if isTooLarge && !values.Has("advice") {
			values.Set("advice", "true")
			return q.inputs.Ask(c, ctx, values)
		}
		return r, err
	}
}

// writeJSON writes an answer, and repeats its warnings on standard error for scripts that read only the amounts.
func (a *app) writeJSON(document any, warnings []string) error {
	a.Warn(warnings...)
	return cli.WriteJSON(a.Out, document)
}
