package measure

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
)

// maxGuessesShown keeps the answer on one screen; --json has all of them.
const maxGuessesShown = 3

// howToTryCap ends the refusals of those who try that in another way.
const howToTryCap = "to try a cap without a GPU, use " +
	"`fleetctl measure --no-gpu --gpu CARD -- fleetctl run --cap CAP -- COMMAND`"

type dryRunFlags struct {
	noGPU, noSandbox, fillUp bool
	cards                    int
	vouched                  []string
}

func (f *dryRunFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.noGPU, "no-gpu", false, "make a dry run on a virtual card of the model that --gpu names")
	c.Flags().IntVar(&f.cards, "cards", 0, "with --no-gpu: the number of virtual cards (default: one, or one for each rank of torchrun)")
	c.Flags().BoolVar(&f.fillUp, "fill-up", false, "with --no-gpu: let the card run out of memory, for a job that reacts to that")
	c.Flags().BoolVar(&f.noSandbox, "no-sandbox", false, "with --no-gpu: let the job overwrite your files with its false results, and use the network")
	c.Flags().StringArrayVar(&f.vouched, "vouch", nil, "with --no-gpu: promise that the job needs no more memory, "+
		"whatever the made-up values at this `FILE:LINE`; can be repeated")
}

// parseDryRun returns nil for a run on a real GPU.
func (f *measureFlags) parseDryRun() (*measure.DryRun, error) {
	switch d := f.dry; {
	case !d.noGPU && (d.noSandbox || d.fillUp || d.cards != 0):
		return nil, exitcode.Usagef("--cards, --fill-up and --no-sandbox need --no-gpu")
	case !d.noGPU && len(d.vouched) > 0:
		return nil, exitcode.Usagef("--vouch needs --no-gpu")
	case !d.noGPU:
		return nil, nil
	case f.gpu == "":
		return nil, exitcode.Usagef("--no-gpu needs the card to answer for, like --gpu \"RTX 5090\"")
	case f.certify:
		return nil, exitcode.Usagef("--certify needs real runs, so it cannot be used with --no-gpu; " + howToTryCap)
	case d.cards < 0 || d.cards > virtualgpu.MaxCards:
		return nil, exitcode.Usagef("--cards is %d, and must be from 1 to %d", d.cards, virtualgpu.MaxCards)
	}
	card, err := virtualgpu.FindCard(f.gpu)
	if err != nil {
		return nil, exitcode.Usagef("--gpu: %w", err)
	}
	dry := &measure.DryRun{Card: card, Cards: f.dry.cards, FillsUp: f.dry.fillUp, NoSandbox: f.dry.noSandbox}
	dry.Vouched, err = parseVouched(f.dry.vouched)
	return dry, err
}

// writeEstimate writes what a dry run gives in place of reserve and cap, and what it guessed.
func (s screen) writeEstimate() {
	if estimate := s.Estimate(); estimate > 0 {
		s.writeField("estimate", "about "+cli.MiB(estimate)+" of GPU memory, CUDA context included; "+s.first.Result.DescribeError())
	}
	if !s.HasCap() && s.fit.Fits != "" && (s.Virtual || s.card.Usable > 0) {
		s.writeField("fits", s.fit.String())
	}
	d := s.first.Result.DryRun
	s.writeGuesses("guessed", d.ListUnsafe())
	s.writeGuesses("assumed", d.SafeGuesses)
}

func (s screen) writeGuesses(label string, guesses []string) {
	for _, guess := range guesses[:min(len(guesses), maxGuessesShown)] {
		s.writeField(label, cli.OneLine(guess))
		label = ""
	}
	if more := len(guesses) - maxGuessesShown; more > 0 {
		s.writeLine("", fmt.Sprintf("and %d more, which --json lists", more))
	}
}

// describeLackingDownload returns all that there is to say of a dry run which failed for that: the remedy. What the job
// had allocated by then would only hide it.
func describeLackingDownload(s screen) error {
	if s.LacksKernel() {
		return fmt.Errorf("%s: USE_HUB_KERNELS=0 %s", s.DownloadAdvice(), s.repeatCommand())
	}
	return errors.New(s.DownloadAdvice())
}

const realRun = "run `fleetctl measure` without --no-gpu on a real card"

// writeWayToCap writes the next step after an estimate that fits the card.
func (s screen) writeWayToCap() {
	switch lines := s.ListToVouch(); {
	case s.WereTestsInterrupted():
		s.writeField("next", "run it again, and let the test runs finish:")
		s.writeLine("", s.repeatCommand())
	case len(lines) > 0:
		s.writeField("next", "for a safe cap, "+realRun+". Or, only if you know that no value at "+
			strings.Join(lines, ", ")+" makes the job need more memory, vouch for that:")
		s.writeLine("", s.repeatCommand(lines...))
	default:
		s.writeField("next", "for a safe cap, "+realRun)
	}
}

// writeDryNextStep writes the next step where that of a real run would mislead, and reports whether it did.
func (s screen) writeDryNextStep() bool {
	job := " -- " + jobspec.QuoteCommand(s.job.Command...)
	switch d := s.first.Result.DryRun; {
	case !s.Virtual:
		return false
	case s.RefusedCard():
		s.writeLine("whole need", s.dryRunCommand()+" --card-memory 1024GiB"+job)
	case s.Outcome == measure.CaughtOOM:
		s.writeField("next", "for a cap, give the job the fixed size that it settled on, and measure it again")
	case s.MayHaveFailedByDryRun():
		s.writeField("next", realRun)
	case d.Handler != "":
		s.writeLine("next", s.dryRunCommand()+" --fill-up"+job)
	case s.Estimate() > 0 && s.Estimate() <= s.card.Usable:
		s.writeWayToCap()
	case d.KeepsEverything && s.first.Result.Least() > s.card.Usable:
		s.writeField("next", realRun)
	default:
		return false
	}
	return true
}

// measureCommand returns the start of a command that measures in the same way as this one.
func (s screen) measureCommand() string {
	if s.job.DryRun == nil {
		return "fleetctl measure"
	}
	return s.dryRunCommand()
}

// dryRunCommand returns the start of a dry run on the job's card, or on an H100 if that has no virtual one.
func (s screen) dryRunCommand() string {
	name := "H100"
	if card, err := virtualgpu.FindCard(s.first.Run.Meta.Stack.GPU); err == nil {
		known, _ := cards.Lookup(card.Name)
		name = known.Name
	}
	words := []string{"fleetctl", "measure", "--no-gpu", "--gpu", name}
	for _, line := range s.first.Result.Vouched {
		words = append(words, "--vouch", line)
	}
	return jobspec.QuoteCommand(words...)
}
