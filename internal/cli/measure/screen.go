package measure

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/cards"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/jobspec"
	"github.com/oomfleet/oomfleet/internal/measure"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
)

// screen prints a measurement row by row, so that a slow row delays no other.
type screen struct {
	*measure.Measurement
	w     io.Writer
	job   measure.Job
	first *measure.Need
}

// writeLine writes a value beside its label, unbroken so that it can be pasted.
func (s screen) writeLine(label, text string) { fmt.Fprintf(s.w, "%-10s %s\n", label, text) }

// writeField writes a value, if there is one, in as many lines as it takes.
func (s screen) writeField(label, text string) {
	for line := range strings.Lines(cli.Wrap(text, cli.ScreenWidth-11)) {
		s.writeLine(label, strings.TrimSuffix(line, "\n"))
		label = ""
	}
}

func (s screen) writeResult() error {
	on := s.first.Run.Meta.Stack
	fmt.Fprintf(s.w, "\n%s on %s, driver %s: %s\n\n", s.job.Name(), on.GPU, cli.NameOr(on.Driver), s.describeEnd())
	if len(s.Needs) > 1 {
		if err := s.writeProcesses(); err != nil {
			return err
		}
	}
	if s.HasCap() {
		s.writeAmounts()
	}
	s.writeField("boundary", s.describeBoundary())
	if b := s.first.Result.Bounds; b != nil && b.Refused != nil {
		s.writeField("refused", b.Refused.String())
	}
	s.writeField("certified", s.describeCertificate())
	s.writeLine("recording", s.first.Trace)
	for _, note := range slices.Concat(s.first.Result.Notes, s.Notes) {
		s.writeField("note", note)
	}
	return nil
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

func (s screen) writeProcesses() error {
	t := cli.NewTable(s.w, "PROCESS", "GPU", "RESERVE", "CAP", "BOUNDARY", "RECORDING")
	for _, n := range s.Needs {
		who, boundary := fmt.Sprint(n.PID), cli.MiB(n.Result.Least())
		if n.Rank != "" {
			who = "rank " + cli.OneLine(n.Rank)
		}
		if !n.Result.Exact() {
			boundary = "at least " + boundary
		}
		if !s.HasCap() {
			n.Card, n.AllocatorCap = 0, 0
		}
		t.Row(who, fmt.Sprint(n.Device), cli.MiB(n.Card), cli.MiB(n.AllocatorCap), boundary, n.Trace)
	}
	t.Row()
	return t.Flush()
}

func (s screen) writeAmounts() {
	if reserve, known := s.Reserve(); known {
		s.writeField("reserve", cli.MiB(reserve)+" of GPU memory, CUDA context and libraries included, while the cap is set")
		s.writeField("fits", cards.DescribeFit(reserve))
	} else {
		s.writeField("reserve", "unknown: the driver does not report how much GPU memory the process uses")
	}
	s.writeField("cap", cli.MiB(s.first.AllocatorCap)+" for PyTorch's allocator, margin included")
}

func (s screen) describeBoundary() string {
	least, b := cli.MiB(s.first.Result.Least()), s.first.Result.Bounds
	switch {
	case b == nil && s.HasCap():
		return least + ": the recorded run fits under this cap and any larger one"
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
		return fmt.Sprintf("yes: the job %s and %s", c.Runs[0], c.Runs[1])
	default:
		return "no: " + c.Why
	}
}

func (s screen) describeSettings() string {
	if b := s.first.Result.Bounds; b != nil && b.Refused != nil {
		return b.DescribeSettings()
	}
	if len(s.Settings) == 0 {
		return ""
	}
	if i := slices.IndexFunc(s.Settings, func(c recording.Comparison) bool { return c.Saves > 0 && c.Warning == "" }); i >= 0 {
		return fmt.Sprintf("PYTORCH_CUDA_ALLOC_CONF=%s would save %s", cmp.Or(s.Settings[i].Setting, "''"), cli.MiB(proto.Bytes(s.Settings[i].Saves)))
	}
	return "no allocator setting that was compared needs less"
}

// formatSpec returns the lines that apply the answer in a shell or scheduler.
func (s screen) formatSpec(format string, card cards.Card) (string, error) {
	spec, err := jobspec.New(*s.first.Quota, jobspec.Options{Format: format, Card: card, GPUs: s.CountGPUs()})
	if err != nil {
		return "", err
	}
	return spec.Brief().Text()
}

func (s screen) writeSpecs(card cards.Card) {
	for _, f := range [][2]string{{"Shell", jobspec.Env}, {"Slurm", jobspec.Slurm}, {"Kubernetes", jobspec.Kubernetes}} {
		text, err := s.formatSpec(f[1], card)
		if err != nil {
			s.writeField("note", "no lines for a scheduler: "+err.Error())
			return
		}
		fmt.Fprintf(s.w, "\n%s\n  %s\n", f[0], strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  "))
	}
}
