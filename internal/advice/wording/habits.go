package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	mostLeftoversNamed = 3
	mostCrashesNamed   = 8

	// SweepAcceptedSizes is the remedy for test runs that crash.
	SweepAcceptedSizes = "if the job accepts only some sizes, sweep each of those that you need"
)

// ChangedByOutput is for a job whose runs differ because of files that an earlier run has left.
func ChangedByOutput(job proto.Workload, names []string) warning.Warning {
	remedy := "in the agents' command, give the job {scratch} as the folder"
	if job.IsFunction() {
		remedy = "have the function make a new temporary folder"
	}
	return newf(warning.ChangedByOutput, "%s; a run that starts afresh may need far more: %s for its checkpoints, "+
		"results and caches, and submit its matrix again", describeLeftovers(names), remedy)
}

// FailedByOutput says why a cell of such a job fails while an older coordinator is left.
func FailedByOutput(names []string) string {
	return describeLeftovers(names) + "; rely on none of its answers: upgrade all coordinators, " +
		"and give the job {scratch} as its folder"
}

func describeLeftovers(names []string) string {
	const form = "the job is changed by its own output, since one run left %s for the next"
	return fmt.Sprintf(form, lists.JoinFirst(names, mostLeftoversNamed))
}

// SameAtAllSizes is for a job on which no swept size has any effect.
func SameAtAllSizes(job proto.Workload) warning.Warning {
	remedy := "give it {scratch} as its output folder, and see that it uses the size in its command"
	if job.IsFunction() {
		remedy = "have it make a new temporary folder for its output, and see that it uses run.seq_len and run.batch"
	}
	return newf(warning.SameAtAllSizes, "the job allocates the same at every swept size, so it has probably "+
		"finished before the sweep, or ignores the size: %s; if it really pads all inputs to one size, submit the "+
		"matrix with only that size, and ask for that size", remedy)
}

// UnusedSize is for a job on which one of two swept axes has no effect.
func UnusedSize(axis, placeholder string) warning.Warning {
	return newf(warning.UnusedSize, "the %s has no effect on what the job allocates; unless the job pads it to one "+
		"value, see that it uses %s", axis, placeholder)
}

// WithheldVariable is for a variable that the job has asked for, and that its agent has kept to itself.
func WithheldVariable(v proto.WithheldVariable) warning.Warning {
	remedy := "set it under axes.env in the matrix, unless it is a secret"
	if v.Private {
		remedy = "have the job or a script around it read it from a file on each node, since it seems to be secret " +
			"or reserved"
	}
	return newf(warning.WithheldVariable, "the job looks up the variable %s, which its agent has but does not pass "+
		"on, so it was measured without it; if that changes its memory, %s", v.Name, remedy)
}

// UntestedAfterCrashes takes the place of Untested if test runs have crashed, since more of them would not help.
func UntestedAfterCrashes(crashes []proto.CrashedCheck) warning.Warning {
	w := newf(warning.Untested, "no run has tested this range of sizes, so a job may need more: its test runs crashed "+
		"at %s, as matrix status shows; %s", CrashedSizes(crashes), SweepAcceptedSizes)
	w.Explains = Untested().Reason
	return w
}

// CrashedSizes names the sizes of some test runs, of which there is at least one.
func CrashedSizes(crashes []proto.CrashedCheck) string {
	batches := lists.Distinct(crashes, func(c proto.CrashedCheck) int { return c.Batch })
	var sizes []string
	for _, c := range crashes {
		size := fmt.Sprint(c.SeqLen)
		if len(batches) > 1 {
			size += fmt.Sprintf(" (batch %d)", c.Batch)
		}
		sizes = lists.AddNew(sizes, size)
	}
	text := "length "
	if len(sizes) > 1 {
		text = "lengths "
	}
	text += lists.JoinFirst(sizes, mostCrashesNamed)
	if len(batches) == 1 {
		text += fmt.Sprintf(" at batch %d", batches[0])
	}
	return text
}
