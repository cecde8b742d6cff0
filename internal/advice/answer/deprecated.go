package answer

import (
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
)

// Package quota has released these methods, so they stay.

// HostNotes returns the notes that explain an amount that has moved, or one that may have to: which hosts run which
// version of the job, which agents are stopped, which run holds the cap up, and how other jobs have fared.
//
// Deprecated: Choose from Reasons by their codes.
func (r Recommendation) HostNotes() []string {
	codes := []warning.Code{warning.SeveralVersions, warning.AgentStopped, warning.HighRun, warning.JobReported}
	return r.WarningList().Only(codes...).Messages()
}

// DescribeBeyondSweep returns the warning for a size outside those that were swept, or "".
//
// Deprecated: Reasons has that warning.
func (r Recommendation) DescribeBeyondSweep() string {
	if r.BeyondSweep == nil {
		return ""
	}
	return wording.BeyondSweep(*r.BeyondSweep).Message
}
