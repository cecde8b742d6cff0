package measure

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/vary"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// varyScreen is the answer of measure --vary, as a screen or as JSON.
type varyScreen struct {
	*vary.Answer
	Model string `json:"model"`

	variable vary.Variable
	job      measure.Job
}

func (s varyScreen) write(w io.Writer, recordedOn string) {
	noun := s.variable.Noun()
	fmt.Fprintf(w, "\n%s on %s: %s\n\n", s.job.Name(), recordedOn, s.describeRuns(s.Runs))
	t := cli.NewTable(w)
	for _, p := range s.Predicted {
		t.Field(fmt.Sprintf("%s %d", noun, p.Value), describePredicted(p))
	}
	t.Field("largest "+noun, s.describeLargest())
	if s.Largest > 0 && s.IsEstimate() {
		t.Field("estimate", "about "+cli.MiB(s.Reserve)+" for the whole job")
		t.Field("guessed", strings.Join(s.ListUnsafe()[:min(len(s.ListUnsafe()), maxGuessesShown)], "; "))
	} else if s.Largest > 0 {
		t.Field("reserve", fmt.Sprintf("%s for the whole job, with a cap of %s for PyTorch's allocator",
			cli.MiB(s.Reserve), cli.MiB(s.AllocatorCap)))
	}
	if times := s.Largest / s.findLargestRun(); times >= farBeyond {
		const form = "that is %d times the largest %s that has run, so check it by a run with enough data for that"
		t.Field("warning", fmt.Sprintf(form, times, noun))
	}
	if s.Largest > 0 && s.LargerStepChance > 0 {
		t.Field("warning", "not safe for longer inputs than were recorded: "+recording.RecordLargestStep)
	}
	if c := s.Certified; c != nil {
		t.Field("certified", s.describeCertificate(c))
	}
	switch {
	case s.Setting != nil && s.WithSetting > s.Largest:
		t.Field("best setting", fmt.Sprintf("%s %d with %s=%s (estimate)", noun, s.WithSetting, allocator.EnvConf, *s.Setting))
	case s.Setting != nil:
		t.Field("best setting", fmt.Sprintf("%s=%s, but it allows no larger %s here", allocator.EnvConf, *s.Setting, noun))
	case len(s.Cards) > 0:
		t.Field("best setting", "the current one: no other allocator setting allows a clearly larger "+noun)
	}
	t.Field("error", memorymodel.DescribeErrors(s.LeftOut)[0])
	t.Fields("note", s.Notes)
	t.Row("memory model", s.Model+", for `fleetctl program predict`")
	t.Row("next", s.suggestNext())
	t.Flush()
	if len(s.Cards) > 0 {
		fmt.Fprintln(w)
		s.writeCards(w)
	}
}

func (s varyScreen) describeLargest() string {
	gpu := fmt.Sprintf("%s with %s free", s.GPU, cli.MiB(s.Usable))
	switch {
	case s.Largest == 0 && s.Reserve > s.Usable:
		return fmt.Sprintf("none on %s: %s 1 needs %s", gpu, s.variable.Noun(), cli.MiB(s.Reserve))
	case s.Largest == 0:
		return "none on " + gpu
	case s.Virtual:
		return fmt.Sprintf("%d on %s (predicted from dry runs)", s.Largest, gpu)
	case s.Certified != nil && s.Certified.Holds:
		return fmt.Sprintf("%d on %s", s.Largest, gpu)
	case s.Certified != nil:
		return fmt.Sprintf("%d on %s (estimate)", s.Largest, gpu)
	case s.MayFitMore():
		return fmt.Sprintf("%d on %s (estimate; --certify tries it, and up to %d)", s.Largest, gpu, s.Possible)
	}
	return fmt.Sprintf("%d on %s (estimate; --certify tries it)", s.Largest, gpu)
}

func (s varyScreen) describeCertificate(c *vary.Certificate) string {
	switch {
	case c.Holds:
		return "yes, by real runs on this machine under that cap: " + s.describeRuns(c.Runs)
	case len(c.Runs) > 0:
		return "no: " + s.describeRuns(c.Runs)
	}
	return "no: " + c.Why
}

// describeRuns groups runs by how they ended: "batch 2, 4 passed; 64 ran out of memory".
func (s varyScreen) describeRuns(runs []vary.Run) string {
	var passed, lacked, failed, parts []string
	firstError := ""
	for _, r := range runs {
		switch value := fmt.Sprint(r.Value); {
		case r.Outcome == measure.Passed:
			passed = append(passed, value)
		case r.Outcome.LackedMemory():
			lacked = append(lacked, value)
		default:
			failed, firstError = append(failed, value), cmp.Or(firstError, r.Error)
		}
	}
	add := func(values []string, outcome string) {
		if len(values) > 0 {
			parts = append(parts, strings.Join(values, ", ")+" "+outcome)
		}
	}
	add(passed, "passed")
	add(lacked, "ran out of memory")
	add(failed, "failed with another error ("+firstError+")")
	return s.variable.Noun() + " " + strings.Join(parts, "; ")
}

func describePredicted(p vary.Predicted) string {
	text := "needs " + cli.MiB(p.Reserve)
	if p.WithSetting.Reserve < p.Reserve {
		text += " (" + cli.MiB(p.WithSetting.Reserve) + " with the best setting)"
	}
	return text + "; fits " + p.Fits
}

// farBeyond is from how many times the largest run on the screen warns of a prediction.
const farBeyond = 20

// findLargestRun returns the largest value at which the job has passed.
func (s varyScreen) findLargestRun() (largest int) {
	runs := s.Runs
	if s.Certified != nil {
		runs = slices.Concat(runs, s.Certified.Runs)
	}
	for _, r := range runs {
		if r.Outcome == measure.Passed {
			largest = max(largest, r.Value)
		}
	}
	return max(largest, 1)
}

// chooseValueToRun returns the largest value that was asked about and fits, or else the largest of all, with its cap.
func (s varyScreen) chooseValueToRun() (value int, limit proto.Bytes) {
	for _, p := range slices.Backward(s.Predicted) {
		if p.Value < s.Largest && !p.BelowRecordings {
			return p.Value, p.AllocatorCap
		}
	}
	return s.Largest, s.AllocatorCap
}

func (s varyScreen) suggestNext() string {
	if s.Largest == 0 {
		return "fleetctl trace top " + jobspec.QuoteShell(s.Runs[0].Trace)
	}
	value, limit := s.chooseValueToRun()
	job := s.variable.Fill(s.job.Command, value)
	if s.IsEstimate() {
		return "fleetctl measure -- " + jobspec.QuoteCommand(job...) + "  # on the real card"
	}
	command := jobspec.FormatRun(limit, findInheritedSettings(nil), job...)
	if s.LargerStepChance > 0 {
		command += "  # only if the recorded runs had your longest input"
	}
	return command
}

func (s varyScreen) writeCards(w io.Writer) {
	sizes, plain, tuned := []string{"other cards"}, []string{"largest " + s.variable.Noun()}, []string{"best setting"}
	names := []string{"such as"}
	for _, c := range s.Cards {
		names = append(names, c.GPU)
		sizes, plain, tuned = append(sizes, fmt.Sprintf("%d GB", c.GB)), append(plain, fmt.Sprint(c.Largest)), append(tuned, fmt.Sprint(c.WithSetting))
	}
	t := cli.NewTable(w, sizes...)
	t.Row(names...)
	if t.Row(plain...); s.Setting != nil {
		t.Row(tuned...)
	}
	t.Flush()
}
