package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Sweep is a matrix whose answers are out of date, miss a GPU of its target, or are refused at its own sizes.
type Sweep struct {
	Matrix  proto.MatrixRef `json:"matrix" doc:"its name, and its newest sweep"`
	Origin  proto.Origin    `json:"origin" doc:"measured or simulated"`
	Reasons []SweepReason   `json:"reasons" doc:"why it is listed"`
}

// SweepReason is one cause for which a sweep is listed.
type SweepReason struct {
	Message string `json:"message" doc:"the cause, in words"`
	// Detail is too long for a line of cluster status.
	Detail string `json:"detail,omitempty" doc:"the run that showed a growth"`
	Next   Next   `json:"next" doc:"what would end it: remeasure, wait, agent, repair, again or other"`
}

// Next is what would end a SweepReason.
type Next string

// The next steps.
const (
	// NextRemeasure means that matrix submit --remeasure would run cells.
	NextRemeasure Next = "remeasure"
	// NextWait means that they are running.
	NextWait Next = "wait"
	// NextAgent means that no agent is there to run them.
	NextAgent Next = "agent"
	// NextRepair and NextAgain mean that they have failed or were cancelled since the last change.
	NextRepair Next = "repair"
	NextAgain  Next = "again"
	// NextOther means that no run would help. The message then has the remedy.
	NextOther Next = "other"
)

// String is the cause, with its remedy unless that is the finding's advice.
func (r SweepReason) String() string {
	switch r.Next {
	case NextWait:
		return r.Message + "; its runs are under way"
	case NextAgent:
		return r.Message + "; " + statustext.StartOrForget
	case NextRepair:
		return r.Message + "; its runs failed there, so repair the job and run " +
			statustext.RemeasureCommand + " --again"
	case NextAgain:
		return r.Message + "; its sweep was cancelled, and " + statustext.RemeasureCommand + " --again starts another"
	default:
		return r.Message
	}
}

// WithStep returns a finding that advises --remeasure with the step that would help instead, if that is another.
func (f Finding) WithStep(next Next) Finding {
	switch next {
	case NextAgent:
		f.Advice = statustext.StartOrForget
	case NextRepair, NextAgain:
		f.Advice = "run " + statustext.RemeasureCommand + " --again"
	default:
	}
	return f
}

// OutdatedSweeps reports the matrices whose answers are out of date, or miss a GPU of their target.
func OutdatedSweeps(sweeps []Sweep) []Finding {
	if len(sweeps) == 0 {
		return nil
	}
	return reportSweeps(sweeps, "", "are out of date or miss a GPU", adviseOn(sweeps))
}

// RefusedSweeps reports the matrices that are up to date, and have no trusted answer for some of their own sizes.
func RefusedSweeps(sweeps []Sweep) []Finding {
	if len(sweeps) == 0 {
		return nil
	}
	return reportSweeps(sweeps, "refused", "are refused at swept sizes", "see fleetctl matrix status NAME")
}

func reportSweeps(sweeps []Sweep, subject, what, advice string) []Finding {
	names := lists.Map(sweeps, func(s Sweep) string { return s.Matrix.Name })
	message := fmt.Sprintf("the answers of %s %s (%s)", lists.Counted(len(sweeps), "sweep"), what,
		statustext.ListNames(names))
	f := New(ResultsOutdated, subject, message, advice).Of(len(sweeps))
	f.Sweeps = &sweeps
	detail := append([]string{strings.Join(f.Lines(), ". ") + "."}, f.Details()...)
	return []Finding{f.WithDetail(strings.Join(detail, " "))}
}

func adviseOn(sweeps []Sweep) string {
	var steps []Next
	for _, s := range sweeps {
		for _, r := range s.Reasons {
			steps = lists.AddNew(steps, r.Next)
		}
	}
	switch {
	case slices.Contains(steps, NextRemeasure):
		return "run " + statustext.RemeasureCommand
	case slices.Contains(steps, NextWait):
		return "wait for their runs"
	}
	return "if nobody uses one, run fleetctl matrix acknowledge NAME"
}

// EmptyFleet is said of a fleet without sweeps and formulas. That is no finding, since every fleet begins so.
const EmptyFleet = "the fleet has no results, so every question fails; submit a matrix, or run fleetctl cluster " +
	"restore if it has lost its data"

// UncheckedSweeps reports that a coordinator has not yet had the time to look at all sweeps.
func UncheckedSweeps() Finding {
	const message = "it is not known yet whether all answers are up to date"
	return New(ResultsOutdated, "unchecked", message, "ask again in a moment").Of(0)
}

// Lines returns a line for each reason for which the finding lists sweeps, which begins with all their names.
func (f Finding) Lines() (lines []string) {
	if f.Sweeps == nil {
		return nil
	}
	var reasons []SweepReason
	names := map[SweepReason][]string{}
	for _, s := range *f.Sweeps {
		for _, r := range s.Reasons {
			if names[r] == nil {
				reasons = append(reasons, r)
			}
			names[r] = append(names[r], s.Matrix.Name)
		}
	}
	for _, r := range reasons {
		lines = append(lines, statustext.OneLine(strings.Join(slices.Compact(names[r]), ", ")+": "+r.String()))
	}
	return lines
}

// Details returns the sentences that Lines leaves out.
func (f Finding) Details() (details []string) {
	if f.Sweeps == nil {
		return nil
	}
	for _, s := range *f.Sweeps {
		for _, r := range s.Reasons {
			if r.Detail != "" {
				details = lists.AddNew(details, r.Detail)
			}
		}
	}
	return details
}
