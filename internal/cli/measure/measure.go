package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/cards"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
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

// measure runs the program, then says what it needs. The program's own exit code is
// the command's, unless the program was to be ended.
func (a *app) measure(ctx context.Context, f measureFlags, command []string) error {
	m := &measuring{app: a, measureFlags: f, command: command, name: programName(command)}
	if err := m.prepare(); err != nil {
		return err
	}
	defer os.RemoveAll(m.folder)
	out := a.Out
	if checked, ok := out.(*cli.CheckedWriter); ok {
		out = checked.W // the very terminal or file, which the program may look at
	}
	if a.JSON {
		out = a.Err
	}
	first := program{command: command, in: a.In, out: out, err: a.Err, length: f.length}
	end, err := m.run(first, "first", recorder.Order{})
	if err != nil {
		return err
	}
	// Ctrl-C was for the program; the next one is for what follows.
	ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	defer stop()
	answer, err := m.answer(ctx, end)
	if err == nil && f.certify {
		err = m.certify(&answer)
	}
	if err == nil && a.JSON {
		err = cli.WriteJSON(a.Out, answer)
	} else if err == nil {
		err = m.write(a.Err, answer)
	}
	switch {
	case end.Code == 0 || end.TimedOut:
		return err
	case err != nil:
		return &exitcode.Error{Code: end.Code, Err: err}
	}
	return &exitcode.Error{Code: end.Code, Err: errors.New("")}
}

// measuring is one call of measure.
type measuring struct {
	*app
	measureFlags
	command []string
	name    string
	folder  string // temporary: the recorder, reports and snapshots
	hook    string
}

// prepare finds out what would fail after a long run.
func (m *measuring) prepare() error {
	if m.length < 0 || m.length > 0 && m.length < time.Second {
		return exitcode.Usagef("--for is %s, and must be 1s or more", m.length)
	}
	var err error
	if m.card.Usable, err = cli.ParseAmountFlag("--card-memory", m.cardMemory); err != nil {
		return err
	}
	if _, err := exec.LookPath(m.command[0]); err != nil {
		return exitcode.Usagef("there is no program %s to run: %w", m.command[0], errors.Unwrap(err))
	}
	if m.output == "" {
		m.output = strings.TrimSuffix(m.name, ".py") + ".memory.parquet"
	}
	if filepath.Ext(m.output) != ".parquet" {
		return exitcode.Usagef("--output is %s, and must end in .parquet", m.output)
	}
	probe, err := os.CreateTemp(filepath.Dir(m.output), ".trace-*")
	if err != nil {
		return exitcode.Usagef("the recording cannot be written: %w: name another place with --output", err)
	}
	probe.Close()
	os.Remove(probe.Name())
	if m.folder, err = os.MkdirTemp("", "fleetctl-measure-"); err != nil {
		return fmt.Errorf("make a folder for the recording: %w", err)
	}
	m.hook, err = child.InstallRecorder(filepath.Join(m.folder, "hook"))
	return err
}

// run runs the program once and keeps what its processes report under a name.
func (m *measuring) run(p program, name string, order recorder.Order) (programEnd, error) {
	order.Hook, order.Answers = m.hook, filepath.Join(m.folder, name)
	if err := os.Mkdir(order.Answers, 0o700); err != nil {
		return programEnd{}, fmt.Errorf("make a folder for the recording: %w", err)
	}
	if p.length > 0 {
		order.UntilUnix = time.Now().Add(p.length + time.Second - 1).Unix()
	}
	p.env, p.answers = order.Environ(os.Environ()), order.Answers
	return p.run()
}

// programName is what people call a command line: the script, the module, or else the
// program.
func programName(command []string) string {
	for i, word := range command[1:] {
		switch {
		case strings.HasSuffix(word, ".py"):
			return filepath.Base(word)
		case word == "-m" && i+2 < len(command) && !strings.HasPrefix(command[i+2], "torch.distributed"):
			return command[i+2]
		}
	}
	return filepath.Base(command[0])
}
