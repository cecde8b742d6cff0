package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cards"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/measure"
	"github.com/oomfleet/oomfleet/internal/recording"
)

// measureFlags are how a program is measured.
type measureFlags struct {
	certify    bool
	length     time.Duration
	output     string
	card       cards.Card
	cardMemory string
}

func (a *app) measureCommand() *cobra.Command {
	var f measureFlags
	c := &cobra.Command{Use: "measure [flags] -- PROGRAM [ARGUMENT]...", Short: "Run any PyTorch program and say how much GPU memory it needs", Args: cobra.MinimumNArgs(1),
		Long: `Measure runs a program on this machine's GPU and records what it asks of PyTorch's
allocator. The program is not changed: its output, exit code and signals are its own.
Then it says on stderr what the program takes of a card, the cap for the allocator
that belongs to it, which cards are large enough, and the lines for Slurm, Kubernetes
and the shell. The recording stays, for trace boundary, what-if and replay.

Workers, several GPUs and torchrun are recorded too. A program that never ends is
ended by Ctrl-C or by --for. With --certify it runs twice more, under the quota and
one step below; with --json the document has stdout, and the program writes to stderr.`,
		Example: "  fleetctl measure -- python train.py --batch-size 8\n  fleetctl measure --for 5m -- python serve.py\n  fleetctl measure --certify -- torchrun --nproc-per-node 2 train.py",
		RunE:    func(cmd *cobra.Command, args []string) error { return a.measure(cmd.Context(), f, args) }}
	fl := c.Flags()
	fl.SetInterspersed(false) // what stands behind the program is the program's
	fl.BoolVar(&f.certify, "certify", false, "run it twice more: under the quota, and one step below")
	fl.DurationVar(&f.length, "for", 0, "end the program after this time, like 5m")
	fl.StringVarP(&f.output, "output", "o", "", "file for the recording (default: PROGRAM.memory.parquet in this folder)")
	cli.AmountFlag(c, &f.cardMemory, "card-memory", "total memory of the card that the lines are for, as torch reports it (default: this machine's)")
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

func (a *app) measure(ctx context.Context, f measureFlags, command []string) (err error) {
	if f.card.Usable, err = cli.ParseAmountFlag("--card-memory", f.cardMemory); err != nil {
		return err
	}
	job := a.newJob(command)
	if job.Limit = f.length; a.JSON {
		job.Stdout = a.Err
	}
	m, err := measure.Record(ctx, job, measure.Options{Output: f.output})
	if m == nil {
		return err
	}
	// A Ctrl-C so far was for the job; the next one is for what follows.
	ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err == nil && f.certify {
		err = m.Certify(ctx)
	}
	if err == nil {
		err = a.report(ctx, f, screen{m, a.Err, job, &m.Needs[0]})
	}
	return withExitCode(m.Exit, err)
}

// report prints the answer, and only then waits for the comparison of settings.
func (a *app) report(ctx context.Context, f measureFlags, s screen) error {
	if !a.JSON {
		if err := s.writeResult(); err != nil {
			return err
		}
	}
	err := s.CompareSettings(recording.CompareOptions{Stop: func() bool { return ctx.Err() != nil }})
	if err != nil && !recording.IsUnusable(err) {
		s.writeField("settings", "not compared: "+err.Error())
	}
	if a.JSON {
		return cli.WriteJSON(a.Out, s.Measurement)
	}
	s.writeField("settings", s.describeSettings())
	if s.HasCap() {
		s.writeSpecs(f.card)
	}
	return nil
}
