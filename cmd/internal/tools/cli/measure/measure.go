package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

type measureFlags struct {
	certify, noStacks bool
	length            time.Duration
	output, format    string
	budget, gpu       string
	card              cards.Card
	cardMemory        string
	vary              varyFlags
	dry               dryRunFlags
	given             []string // all of them, as words
}

func (a *app) measureCommand() *cobra.Command {
	var f measureFlags
	c := &cobra.Command{Use: "measure [flags] -- COMMAND [ARGUMENT]...", Short: "Run a PyTorch job and say how much GPU memory it needs", Args: cobra.MinimumNArgs(1),
		Long: `Measure runs an unchanged job on this machine's GPU and records its allocations. Then it
prints how much GPU memory to reserve, the cap for PyTorch's allocator, which cards are
large enough and which lines hold the memory. The recording is kept for fleetctl trace.

With --no-gpu, the job runs on a virtual card that computes nothing, so you need no GPU,
only a CUDA build of torch and a C compiler. Its writes are thrown away, and it has no
network. A job gets no cap if its memory may depend on the card's made-up values. If its
source does not show that, it runs a few more times with other ones. See fleetctl help
dry-runs. To try a cap in this way, give fleetctl run --cap CAP -- COMMAND as the job.

Output, exit code and signals are the job's own, and the answer goes to stderr. With
--json or --format, stdout has only that, and the job writes to stderr.`,
		Example: "  fleetctl measure -- python train.py --batch-size 8\n  fleetctl measure --no-gpu --gpu \"RTX 5090\" -- python train.py\n  fleetctl measure --vary batch=2,4,6 -- python train.py --batch-size {batch}\n  fleetctl measure --for 5m -- python serve.py\n  fleetctl measure --certify -- torchrun --nproc-per-node 2 train.py",
		RunE: func(cmd *cobra.Command, args []string) error {
			f.given = listGivenFlags(cmd)
			return a.measure(cmd.Context(), f, args)
		}}
	fl := c.Flags()
	fl.SetInterspersed(false) // what follows the command is the command's
	fl.BoolVar(&f.certify, "certify", false, "verify the answer by real runs, usually three; exit 1 if no cap passes")
	fl.BoolVar(&f.noStacks, "no-stacks", false, "record no Python stacks: a little faster, but no lines can be named")
	fl.DurationVar(&f.length, "for", 0, "stop the job after this time, like 5m")
	fl.StringVarP(&f.output, "output", "o", "", "file for the recording (default: SCRIPT.memory.parquet in this folder)")
	fl.StringVar(&f.format, "format", "", "also print the lines that set the cap: env, slurm, kubernetes or dra")
	cli.AmountFlag(c, &f.budget, "budget", "exit 3 if the job's reserve is more than this, like 24GiB")
	fl.StringVar(&f.gpu, "gpu", "", "answer for this card, like \"RTX 5090\" (default: the one that the job runs on)")
	fl.StringVar(&f.cardMemory, "card-memory", "", "that card's memory: 32GB is a card sold as 32 GB; GiB and MiB are exact, unless they are nvidia-smi's total")
	f.vary.add(c)
	f.dry.add(c)
	return c
}

// newJob returns a job with this command's streams.
func (a *app) newJob(command []string) measure.Job {
	return measure.Job{Command: command, Stdin: a.In, Stdout: a.rawStdout(), Stderr: a.Err,
		Progress: func(text string) { fmt.Fprintln(a.Err, "fleetctl: "+text) }}
}

// rawStdout returns the terminal or file itself, which a job may inspect.
func (a *app) rawStdout() io.Writer {
	if checked, ok := a.Out.(*cli.CheckedWriter); ok {
		return checked.W
	}
	return a.Out
}

// withExitCode makes a job's exit code the command's, unless it is 0 or --for ended the job.
func withExitCode(exit measure.Exit, err error) error {
	if exit.Code == 0 || exit.TimedOut {
		return err
	}
	return &exitcode.Error{Code: exit.Code, Err: cmp.Or(err, errors.New(""))}
}

// check refuses wrong flags before the job runs. It sets the card and returns the budget.
func (f *measureFlags) check(json bool) (budget proto.Bytes, err error) {
	if f.card, err = cards.Resolve(f.gpu, f.cardMemory); err != nil {
		return 0, exitcode.Usagef("--gpu, --card-memory: %w", err)
	}
	if !slices.Contains([]string{"", jobspec.Env, jobspec.Slurm, jobspec.Kubernetes, jobspec.DRA}, f.format) {
		return 0, exitcode.Usagef("--format is %q, and must be env, slurm, kubernetes or dra", f.format)
	}
	if json && f.format != "" {
		return 0, exitcode.Usagef("give --json or --format, not both")
	}
	return cli.ParseAmountFlag("--budget", f.budget)
}

func (a *app) measure(ctx context.Context, f measureFlags, command []string) error {
	dryRun, err := f.parseDryRun() // first, because fewer cards are virtual than check would suggest
	if err != nil {
		return err
	}
	budget, err := f.check(a.JSON)
	if err != nil {
		return err
	}
	if dryRun != nil {
		dryRun.Card.Total = f.card.Usable // the safe total, or that of --card-memory
	}
	job := a.newJob(command)
	job.DryRun = dryRun
	if job.Limit = f.length; a.JSON || f.format != "" {
		job.Stdout = a.Err
	}
	options := measure.Options{Output: f.output, NoStacks: f.noStacks}
	if f.vary.used() {
		return a.measureVarying(ctx, f, job, options)
	}
	m, err := measure.Record(ctx, job, options)
	if m == nil {
		return err
	}
	if m.DownloadAdvice() != "" && !a.JSON {
		return withExitCode(m.Exit, describeLackingDownload(screen{Measurement: m, job: job, givenFlags: f.given}))
	}
	if err != nil {
		return withExitCode(m.Exit, err)
	}
	// A Ctrl-C so far was for the job; the next one is for what follows.
	ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if f.certify {
		err = m.Certify(ctx)
	}
	if budget > 0 {
		m.CheckBudget(budget)
	}
	printErr := a.report(ctx, f, screen{m, a.Err, job, &m.Needs[0], f.card, m.Judge(f.card), f.given})
	return withExitCode(m.Exit, cmp.Or(err, f.checkResult(m), printErr))
}

// checkResult returns the error of a --certify or --budget that was not met.
func (f *measureFlags) checkResult(m *measure.Measurement) error {
	switch b := m.Budget; {
	case f.certify && m.Certified.PassedCap == 0:
		return errors.New("no cap was verified")
	case f.budget != "" && (b == nil || m.Interrupted):
		return errors.New("the budget cannot be checked: the job's whole need is not known")
	case b != nil && b.Exceeded:
		return &exitcode.Error{Code: exitcode.Partial, Err: fmt.Errorf("the job needs %s, which is %s over the budget of %s", cli.MiB(b.Reserve), cli.MiB(b.Reserve-b.Limit), cli.MiB(b.Limit))}
	}
	return nil
}

// report prints the answer, and only then waits for the comparison of settings.
func (a *app) report(ctx context.Context, f measureFlags, s screen) error {
	if !a.JSON {
		s.writeResult()
	}
	_, stop := cli.ShowProgress(a.Err, "comparing allocator settings (Ctrl-C skips this)")
	err := s.CompareSettings(recording.CompareOptions{Base: &s.first.Result, Stop: func() bool { return ctx.Err() != nil }})
	stop()
	if err != nil && !recording.IsUnusable(err) {
		s.writeField("settings", "not compared: "+err.Error())
	}
	if a.JSON {
		s.SizeFor(s.card)
		return cli.WriteJSON(a.Out, s.Measurement)
	}
	s.writeField("settings", s.describeSettings())
	if f.format != "" {
		return s.writeSpec(a.Out, f.format)
	}
	return nil
}
