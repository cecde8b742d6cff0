package jobstatus

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// DescribeCheck says in a sentence what the fleet is doing about a deployment, or how its last spot check ended.
// It returns "" if there has been none.
func DescribeCheck(s Status) string {
	if s.Activity != Idle {
		return "Now " + describeActivity(s) + "."
	}
	if s.Check == nil {
		return ""
	}
	reason := map[registry.SpotCheckReason]string{
		registry.SpotCheckForCopy:     "after a change of its files",
		registry.SpotCheckForDigests:  "to learn its files",
		registry.SpotCheckForInterval: "at the policy's interval",
		registry.SpotCheckForReport:   "after a reported size needed more",
	}[s.Check.Reason]
	outcome := map[registry.SpotCheckOutcome]string{
		registry.SpotCheckSame:        "no change in " + lists.Counted(s.Check.Cells, "cell"),
		registry.SpotCheckNewVersion:  "a new version, since " + s.Check.Why,
		registry.SpotCheckMissed:      "higher answers, since " + s.Check.Why,
		registry.SpotCheckFailed:      "it failed with " + s.Check.Why,
		registry.SpotCheckCancelled:   "it was cancelled",
		registry.SpotCheckInterrupted: "it was cut short, since " + s.Check.Why,
	}[s.Check.Outcome]
	return fmt.Sprintf("Checked on %s, %s: %s.", s.Check.Ended.Format(minuteLayout), reason, outcome)
}
