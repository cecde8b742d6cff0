package matrix

import (
	"fmt"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// describeStep says what a sweep is doing. It is empty once its formulas are final. Fits and test runs take turns,
// and a fit may end between two looks, so they are one step.
func describeStep(r proto.Report) string {
	switch {
	case r.State == registry.SweepRunning:
		return fmt.Sprintf("Step 1 of 2: Testing %s.", lists.Counted(r.Counts.Total, "cell"))
	case !r.IsFitting():
		return ""
	case r.Checks.Left > 0:
		return "Step 2 of 2: Testing the formulas at other sizes."
	case r.Checks.Runs > 0:
		return "Step 2 of 2: Updating the formulas with the test results."
	}
	return "Step 2 of 2: Fitting formulas to the results."
}

// describeProgress returns a sweep's step, and how far it is in that. It counts runs, since most cells finish only
// near the end. explain adds what the coordinator has to compute.
func describeProgress(r proto.Report, explain bool) string {
	sentences := []string{describeStep(r)}
	isRunning := r.State == registry.SweepRunning
	switch {
	case isRunning && r.Runs.Left > 0:
		sentences = append(sentences, describeRunsDone(r.Runs.Done, r.Runs.Left))
	case isRunning && r.Backlog.Jobs() > 0 && !explain:
		sentences = append(sentences, "It is waiting for the coordinator.")
	case !isRunning && r.Checks.Left > 0:
		sentences = append(sentences, describeRunsDone(r.RunCount.Total(), r.Checks.Left))
	}
	if explain {
		sentences = lists.AddNew(sentences, describeBacklog(r.Backlog))
	}
	return strings.Join(sentences, " ")
}

func describeRunsDone(done, left int) string {
	return fmt.Sprintf("%d of about %s done.", done, lists.Counted(done+left, "run"))
}

// describeRunCount says what a sweep's runs were for.
func describeRunCount(c proto.RunCount) string {
	const form = "The sweep has taken %s: %d for its cells, %s, %d at other sizes, and %s."
	return fmt.Sprintf(form, lists.Counted(c.Total(), "run"), c.Cells, lists.Counted(c.Anchors, "anchor"),
		c.OtherSizes, lists.Counted(c.Repeats, "repeat"))
}

// describeOutlook is describeProgress with the time that is left, unless the sweep waits for something. It is empty
// once the sweep's formulas are final.
func describeOutlook(r proto.Report, explain bool) string {
	if describeStep(r) == "" {
		return ""
	}
	text := describeProgress(r, explain)
	seconds := r.Runs.SecondsLeft
	if r.IsFitting() {
		seconds = r.Backlog.ReplaySeconds + r.Backlog.FitSeconds
	}
	isUntimed := r.IsFitting() && r.Checks.Left > 0
	if seconds <= 0 || isUntimed || len(r.Waits) > 0 {
		return text
	}
	return fmt.Sprintf("%s About %s left.", text, cli.Roughly(time.Duration(seconds*float64(time.Second))))
}

// describeElapsed returns a time like 1:05, or 2:01:05 from an hour on.
func describeElapsed(d time.Duration) string {
	const perMinute, perHour = 60, 3600
	seconds := int(d.Seconds())
	if seconds < perHour {
		return fmt.Sprintf("%d:%02d", seconds/perMinute, seconds%perMinute)
	}
	return fmt.Sprintf("%d:%02d:%02d", seconds/perHour, seconds%perHour/perMinute, seconds%perMinute)
}

// describeBacklog says what a sweep waits for the coordinator to compute; it is empty for nothing.
func describeBacklog(b proto.Backlog) string {
	if b.Jobs() == 0 {
		return ""
	}
	count := func(n int, noun string) string {
		if n == 0 {
			return ""
		}
		return lists.Counted(n, noun)
	}
	jobs := lists.AddNew(nil, count(b.Replays, "replay"), count(b.MemoryModels, "memory model"), count(b.Fits, "fit"))
	text := "It is waiting for the coordinator: " + strings.Join(jobs, ", ")
	if b.OtherSweeps > 0 {
		text += fmt.Sprintf(" (taking turns with %s)", lists.Counted(b.OtherSweeps, "other sweep"))
	}
	return text + "."
}
