package measure

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
)

// screen prints a measurement row by row, so that a slow row delays no other.
type screen struct {
	*measure.Measurement
	w     io.Writer
	job   measure.Job
	first *measure.Need
	card  cards.Card // that the answer is for; zero is the measured one
	fit   recording.Fit
	// givenFlags are those of the command line.
	givenFlags []string
}

// writeLine writes a value beside its label, unbroken so that it can be pasted.
func (s screen) writeLine(label, text string) { fmt.Fprintf(s.w, "%-10s %s\n", label, text) }

// writeField writes a value, if there is one, in as many lines as it takes.
func (s screen) writeField(label, text string) {
	for line := range strings.Lines(prose.Wrap(text, cli.TextWidth-11)) {
		s.writeLine(label, strings.TrimSuffix(line, "\n"))
		label = ""
	}
}

func (s screen) writeResult() {
	if here, err := os.Getwd(); err == nil {
		s.fit.Why = strings.Replace(s.fit.Why, " at "+here+"/", " at ", 1)
	}
	on := s.first.Run.Meta.Stack
	if s.Virtual {
		fmt.Fprintf(s.w, "\nDry run of %s on a virtual %s, torch %s: %s\n\n", s.job.Name(), on.GPU, on.Torch, s.describeEnd())
	} else {
		fmt.Fprintf(s.w, "\n%s on %s, driver %s: %s\n\n", s.job.Name(), on.GPU, cli.NameOr(on.Driver), s.describeEnd())
	}
	if len(s.Needs) > 1 {
		s.writeProcesses()
	}
	if s.HasCap() {
		s.writeAmounts()
	}
	s.writeEstimate()
	s.writeField("boundary", s.describeBoundary())
	if b := s.first.Result.Bounds; b != nil && b.Refused != nil {
		s.writeField("refused", b.Refused.String())
		if line := s.first.Profile.Refused; line != nil && s.first.Profile.HasStacks {
			s.writeField("failed at", cli.OneLine(shortenPath(*line).Place()))
		}
	}
	s.writeField("certified", s.describeCertificate())
	if b := s.Budget; b != nil && !b.Exceeded {
		s.writeField("budget", fmt.Sprintf("%s of %s used", cli.MiB(b.Reserve), cli.MiB(b.Limit)))
	}
	label, lines := "top lines", s.first.Lines
	if len(s.first.OtherValuesLines) > 0 {
		s.writeLine(label, "in the largest test run:")
		label, lines = "", s.first.OtherValuesLines
	}
	for _, line := range lines {
		s.writeLine(label, cli.OneLine(shortenPath(line).String()))
		label = ""
	}
	if s.first.Profile.Bytes > s.first.Result.Least() && label == "" && s.first.Result.OptionalWorkspaces {
		s.writeField("", "these lines hold more than the boundary because they include a convolution's workspace, which cuDNN can do without")
	}
	s.writeLine("recording", s.first.Trace)
	s.writeRemarks()
	s.writeNextStep()
}

// maxDryRunRemarks keeps a dry run's answer, which also lists its guesses, on one screen.
// It hides only notes.
const maxDryRunRemarks = 3

// writeRemarks writes the warnings and notes, the most important first.
func (s screen) writeRemarks() {
	type remark struct{ label, text string }
	label := func(label string, texts []string) (remarks []remark) {
		for _, text := range texts {
			if text != "" && text != s.first.Result.DryRunWarning { // as the first line says
				remarks = append(remarks, remark{label, text})
			}
		}
		return remarks
	}
	reserve := s.Estimate()
	if s.HasCap() {
		reserve = s.Recommend(s.card).Reserve
	}
	first, second := label("warning", append([]string{s.card.CompareFit(reserve)}, s.first.Result.Warnings...)), label("note", s.Notes)
	if s.Outcome == measure.Failed && !s.Stopped() { // the notes say why
		first, second = second, first
	}
	remarks := slices.Concat(first, second, label("note", s.first.Result.Notes))
	isWarning := func(r remark) bool { return r.label == "warning" }
	for i, r := range remarks {
		if s.Virtual && i >= maxDryRunRemarks && !slices.ContainsFunc(remarks[i:], isWarning) {
			s.writeLine("", fmt.Sprintf("and %d more, which --json lists", len(remarks)-i))
			return
		}
		s.writeField(r.label, r.text)
	}
}

// shortenPath makes a file below the current folder relative to it.
func shortenPath(line memprofile.Line) memprofile.Line {
	if here, err := os.Getwd(); err == nil {
		line.File = strings.TrimPrefix(line.File, here+"/")
	}
	return line
}

func (s screen) describeEnd() string {
	switch {
	case s.TimedOut || s.Interrupted:
		return fmt.Sprintf("stopped after %.0f s", s.Seconds)
	case s.Outcome == measure.OutOfMemory:
		return fmt.Sprintf("ran out of memory after %.0f s, exit code %d", s.Seconds, s.Code)
	}
	return fmt.Sprintf("%.0f s, exit code %d", s.Seconds, s.Code)
}

func (s screen) writeProcesses() {
	t := cli.NewTable(s.w, "PROCESS", "GPU", "RESERVE", "CAP", "BOUNDARY", "RECORDING")
	for _, n := range s.Needs {
		who, boundary := fmt.Sprint(n.PID), cli.MiB(n.Result.Least())
		if n.Rank != "" {
			who = "rank " + cli.OneLine(n.Rank)
		}
		if !n.Result.Exact() {
			boundary = "at least " + boundary
		} else if n.Result.Estimate > 0 {
			boundary = "about " + cli.MiB(max(n.Result.Least(), n.Result.OtherValuesBoundary))
		}
		if !s.HasCap() {
			n.Reserve = 0
			n.AllocatorCap = 0
		}
		t.Row(who, fmt.Sprint(n.Device), cli.MiB(n.Reserve), cli.MiB(n.AllocatorCap), boundary, n.Trace)
	}
	t.Row()
	t.Flush()
}

func (s screen) writeAmounts() {
	r := s.Recommend(s.card)
	if r.OverCard() {
		s.writeField("fits", s.describeFit(r))
	}
	if r.Reserve > 0 {
		s.writeField("reserve",
			cli.MiB(r.Reserve)+" of GPU memory, CUDA context and libraries included, while the cap is set")
	} else {
		s.writeField("reserve", "unknown: the driver does not report how much GPU memory the process uses")
	}
	if !r.OverCard() {
		s.writeField("fits", s.describeFit(r))
	}
	s.writeField("cap", cli.MiB(r.AllocatorCap)+" for PyTorch's allocator, "+cmp.Or(s.first.Result.CapCaveat(), "margin included"))
	s.writeField("uncapped", s.fit.DescribeUncapped())
}

// describeFit gives the verdict on the card. If none was named and the job fits its own, it lists the cards that are large enough.
func (s screen) describeFit(r answer.Recommendation) string {
	switch {
	case s.card.Usable > 0 || s.fit.Fits != recording.Yes && s.fit.Fits != "":
		return s.fit.String()
	case s.first.Result.SizedFromCard:
		return "this GPU; on others it is unknown (see the warning)"
	case r.Reserve == 0:
		return ""
	}
	return sizing.FittingCards(func(card cards.Card) proto.Bytes { return s.Recommend(card).Reserve })
}

func (s screen) describeBoundary() string {
	least, b := cli.MiB(s.first.Result.Least()), s.first.Result.Bounds
	switch {
	case s.RefusedCard():
		return ""
	case b == nil && s.HasCap():
		return least + ": the recorded run fits under this cap and any larger one"
	case b == nil && s.Estimate() > 0:
		return s.first.Result.DescribeEstimatedBoundary()
	case b == nil:
		return "at least " + least
	case b.AtMost != nil && s.HasCap():
		return fmt.Sprintf("between %s and %s: %s", least, cli.MiB(*b.AtMost), b.Reason)
	}
	return fmt.Sprintf("at least %s: %s", least, b.Reason)
}

func (s screen) describeCertificate() string {
	switch c := s.Certified; {
	case c == nil:
		return ""
	case c.Holds:
		boundary := s.first.Result.Least()
		return fmt.Sprintf("yes: real runs passed under %s and %s, and ran out of memory under %s", cli.MiB(c.PassedCap), cli.MiB(boundary), cli.MiB(boundary-proto.DefaultStep))
	case c.PassedCap > 0:
		return fmt.Sprintf("the cap only: a real run passed under %s, but %s", cli.MiB(c.PassedCap), c.Why)
	default:
		return "no: " + c.Why
	}
}

func (s screen) describeSettings() string {
	if b := s.first.Result.Bounds; b != nil && b.Refused != nil {
		return b.DescribeSettings()
	}
	if len(s.Settings) == 0 || !s.HasCap() {
		return ""
	}
	return recording.DescribeBest(s.Settings)
}

// writeSpec writes the lines that apply the answer in a shell or scheduler.
func (s screen) writeSpec(w io.Writer, format string) error {
	if !s.HasCap() || s.needsWarmRun() {
		return errors.New("--format has no lines to print: no cap is known to be enough")
	}
	spec, err := jobspec.New(s.Recommend(s.card), jobspec.Options{Format: format, Card: s.card, GPUs: s.CountGPUs()})
	if err != nil {
		return err
	}
	text, err := spec.Brief().Text()
	if s.first.Result.MayMeetLargerStep() { // last, so that it hides nothing from a shell that joins the lines
		text += "# NOT SAFE for larger batches than were recorded: " + recording.RecordLargestStep + "\n"
	}
	if err == nil {
		fmt.Fprint(w, text)
	}
	return err
}
