package matrix

import (
	"fmt"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// describePace says how many runs are done, how long the rest will take and what waits for the coordinator, or what
// the formulas wait for. It is empty while nothing can be said, and while the sweep waits for something else.
func describePace(r proto.Report) string {
	fitting := describeFitting(r)
	if fitting != "" {
		if r.Checks.Left > 0 { // nobody has timed those
			return fitting
		}
		return fitting + cli.Prefixed(", ", describeTimeLeft(r.Backlog.ReplaySeconds+r.Backlog.FitSeconds))
	}
	if len(r.Waits) > 0 {
		return ""
	}
	runs := ""
	if r.Runs.Done > 0 && r.Runs.Left > 0 {
		runs = fmt.Sprintf("%d of about %d runs done", r.Runs.Done, r.Runs.Done+r.Runs.Left)
	}
	pace := strings.Join(lists.AddNew(nil, runs, describeTimeLeft(r.Runs.SecondsLeft)), ", ")
	return strings.Join(lists.AddNew(nil, pace, describeBacklog(r.Backlog)), "; ")
}

func describeTimeLeft(seconds float64) string {
	if seconds <= 0 {
		return ""
	}
	return fmt.Sprintf("about %s left", cli.Roughly(time.Duration(seconds*float64(time.Second))))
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
		return cli.Counted(n, noun)
	}
	jobs := lists.AddNew(nil, count(b.Replays, "replay"), count(b.MemoryModels, "memory model"), count(b.Fits, "fit"))
	text := "waiting for the coordinator: " + strings.Join(jobs, ", ")
	if b.OtherSweeps > 0 {
		text += fmt.Sprintf(" (taking turns with %s)", cli.Counted(b.OtherSweeps, "other sweep"))
	}
	return text
}
