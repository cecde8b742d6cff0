package matrix

import (
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// leastElapsed is how long a sweep must have been looked at before a rate is
// told: a moment's is worth nothing.
const leastElapsed = 5 * time.Second

// sinceSubmission is the average pace of a running sweep since it was submitted;
// empty where nothing can be said, and where no end is in sight.
func sinceSubmission(r proto.Report) string {
	if r.State != "running" || r.Submitted.IsZero() || len(r.Waits) > 0 {
		return ""
	}
	return paceText(r.Counts.Settled(), r.Counts.Total-r.Counts.Settled(), time.Since(r.Submitted))
}

// paceText is a rate and the time that the rest takes at it.
func paceText(settled, left int, elapsed time.Duration) string {
	if settled < 1 || left < 1 || elapsed < leastElapsed {
		return ""
	}
	rate := float64(settled) / elapsed.Minutes()
	text := fmt.Sprintf("%.0f cells a minute", rate)
	if rate < 3 {
		text = fmt.Sprintf("%.0f cells an hour", 60*rate)
	}
	return fmt.Sprintf("%s, about %s left", text, cli.Roughly(time.Duration(float64(left)/rate*float64(time.Minute))))
}
