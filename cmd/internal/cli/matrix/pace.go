package matrix

import (
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// describePace says how many runs are done and how long the rest will take, or what the formulas wait for.
// It is empty while nothing can be said, and while the sweep waits for something.
func describePace(r proto.Report) string {
	if fitting := describeFitting(r); fitting != "" {
		return fitting
	}
	runs := r.Runs
	if runs.Done == 0 || runs.Left == 0 || len(r.Waits) > 0 {
		return ""
	}
	text := fmt.Sprintf("%d of about %d runs done", runs.Done, runs.Done+runs.Left)
	if runs.SecondsLeft > 0 {
		text += fmt.Sprintf(", about %s left", cli.Roughly(time.Duration(runs.SecondsLeft*float64(time.Second))))
	}
	return text
}
