package matrix

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostErrorsQuoted is how many different errors of test runs a status quotes without --explain.
const mostErrorsQuoted = 3

// addHabits adds what a sweep's runs have shown of its job. Its quotas say the same, but cells that failed have none.
func addHabits(trust *cli.Trust, r proto.Report) {
	if len(r.Cells) == 0 {
		return
	}
	job := r.Cells[0].Workload
	if r.Habits.ChangesNextRun() {
		trust.Add(warning.List{wording.ChangedByOutput(job, r.Habits)}, warning.ChangedByOutput)
	}
	withheld := wording.WithheldVariables(job, r.Habits.Withheld)
	trust.Add(withheld, warning.WithheldVariable)
}

// describeCrashedChecks returns a line for each error that test runs have ended with, and then what to do.
func describeCrashedChecks(r proto.Report, explain bool) (lines []string) {
	byError := lists.Group(r.CrashedChecks, func(c proto.CrashedCheck) string { return withoutNumbers(c.Why) })
	for i, alike := range byError {
		if i == mostErrorsQuoted && !explain {
			lines = append(lines, "More test runs crashed with other errors; --explain lists all.")
			break
		}
		lines = append(lines, fmt.Sprintf("%s crashed (%s): %s",
			lists.Counted(len(alike), "test run"), wording.CrashedSizes(alike), alike[0].Why))
	}
	// The warning about leftovers has the remedy for a job that crashes because of them.
	if len(lines) > 0 && !r.Habits.ChangesNextRun() {
		lines = append(lines, "Note: "+wording.SweepAcceptedSizes+".")
	}
	return lines
}

// withoutNumbers makes errors equal that differ only in the size that they name.
func withoutNumbers(text string) string {
	isDigit := func(r rune) bool { return r >= '0' && r <= '9' }
	return strings.Join(strings.FieldsFunc(text, isDigit), "")
}
