package wording

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	mostLeftoversNamed = 3
	mostCrashesNamed   = 8
	mostVariablesNamed = 16

	// SweepAcceptedSizes is the remedy for test runs that crash.
	SweepAcceptedSizes = "if the job accepts only some sizes, sweep each of those that you need"
)

// ChangedByOutput is for a job whose runs differ because of files that an earlier run has left or removed.
func ChangedByOutput(job proto.Workload, files proto.Habits) warning.Warning {
	return newf(warning.ChangedByOutput, "%s; a run that starts afresh may need far more: %s, and submit its matrix "+
		"again", describeChangedFiles(files), adviseOnChangedFiles(job, files))
}

// adviseOnChangedFiles never offers {scratch} as the output folder of a job that may move its inputs there.
func adviseOnChangedFiles(job proto.Workload, files proto.Habits) string {
	const putBack = "put back what it took, and either keep it from removing files, or "
	hasRemoved := len(files.Removed) > 0
	switch {
	case hasRemoved && job.IsFunction():
		return putBack + "have the function copy its inputs into a new temporary folder and work only on the copies"
	case hasRemoved:
		return putBack + "have the agents' command first copy its inputs into {scratch} and work only on the copies"
	case job.IsFunction():
		return "have the function make a new temporary folder for its checkpoints, results and caches"
	}
	return "in the agents' command, give the job {scratch} as the folder for its checkpoints, results and caches"
}

func describeChangedFiles(files proto.Habits) string {
	var deeds []string
	if len(files.Removed) > 0 {
		deeds = append(deeds, "removed or emptied "+lists.JoinFirst(files.Removed, mostLeftoversNamed))
	}
	if len(files.Leftovers) > 0 {
		deeds = append(deeds, "left "+lists.JoinFirst(files.Leftovers, mostLeftoversNamed)+" for the next")
	}
	return "the job is changed by its own output, since one run " + strings.Join(deeds, ", and ")
}

// SameAtAllSizes is for a job on which no swept size has any effect. alone are the sizes that a matrix has alone.
func SameAtAllSizes(job proto.Workload, alone []proto.Domain) warning.Warning {
	remedy := "give it {scratch} as its output folder, and see that it uses the size in its command"
	if job.IsFunction() {
		remedy = "have it make a new temporary folder for its output, and see that it uses run.seq_len and run.batch"
	}

	ifPadded := "submit the matrix with only that size, and ask for that size"
	if len(alone) > 0 {
		ifPadded = fmt.Sprintf("ask for length %d at batch %d, which a matrix has alone, or add the other batch sizes "+
			"that you use to that matrix", alone[0].SeqLen[0], alone[0].Batch[0])
	}
	return newf(warning.SameAtAllSizes, "the job allocates the same at every swept size, so it has probably "+
		"finished before the sweep, or ignores the size: %s; if it really pads all inputs to one size, %s",
		remedy, ifPadded)
}

// VariesWidely is for a job whose tensors took between two amounts at one size.
func VariesWidely(length, batch int, lowest, highest proto.Bytes) warning.Warning {
	return newf(warning.VariesWidely, "the job took between %s and %s at length %d and batch %d, so another run may "+
		"take far more: have it use its largest input in every run of a sweep, and submit its matrix with --remeasure",
		inMiB(lowest), inMiB(highest), length, batch)
}

// Noisy is for a job whose runs of one size have differed by so much.
func Noisy(spread proto.Bytes) warning.Warning {
	return newf(warning.Noisy, "runs of one size have differed by %s, and the margin allows for twice that; "+
		"an input that is rarer than theirs may need more", inMiB(spread))
}

// UnusedSize is for a job on which one of two swept axes has no effect. key is the axis as a matrix spells it, and
// alone are its values that a matrix has alone.
func UnusedSize(job proto.Workload, axis, key string, alone []int) warning.Warning {
	remedy := "see that the agents' command passes {" + key + "} to it"
	if job.IsFunction() {
		remedy = "see that it uses run." + key
	}

	ifOnlyOne := fmt.Sprintf("submit the matrix with only that value of axes.%s, and ask for that %s", key, axis)
	if len(alone) > 0 {
		ifOnlyOne = fmt.Sprintf("ask for %s %d, which a matrix has as the only value of axes.%s", axis, alone[0], key)
	}
	return newf(warning.UnusedSize, "the %[1]s has no effect on what the job allocates, so a real job may need far "+
		"more: %[2]s; if it really has only one %[1]s, %[3]s", axis, remedy, ifOnlyOne)
}

// mostMatricesNamed keeps a warning short for a job that many teams sweep.
const mostMatricesNamed = 5

// WithheldVariables is for the variables that a job has asked for, and that its agent has kept to itself. Credentials
// get only a note. notListing are the matrices that lack one which others list under workload.ignore_env.
func WithheldVariables(job proto.Workload, withheld []proto.WithheldVariable, notListing ...string) warning.List {
	const setInMatrix = "set %s under axes.env in the matrix, and ask with the same --env"
	setElsewhere := "set %s in the agents' command, as in env NAME=VALUE python job.py"
	if job.IsFunction() {
		setElsewhere = "have the function set %s in os.environ"
	}
	var warnings warning.List
	var settable, reserved []string
	for _, v := range withheld {
		switch {
		case v.Credential:
			warnings = warnings.With(noteCredential(v.Name))
		case v.Private:
			reserved = lists.AddNew(reserved, v.Name)
		default:
			settable = lists.AddNew(settable, v.Name)
		}
	}
	matrices := "every matrix of the job"
	if len(notListing) > 0 {
		matrices += ", including " + lists.JoinFirst(notListing, mostMatricesNamed) + ","
	}
	warnings = warnings.With(doubtVariables(settable, setInMatrix, matrices))
	return warnings.With(doubtVariables(reserved, setElsewhere, matrices))
}

func noteCredential(name string) warning.Warning {
	return newf(warning.WithheldCredential, "the job looks up the credential %s, which its agent has but does not "+
		"pass on; if the job needs it, have it read it from a file on each node", name)
}

// doubtVariables has no message without names. howToSet has a verb for "it" or "them".
func doubtVariables(names []string, howToSet, matrices string) warning.Warning {
	if len(names) == 0 {
		return warning.Warning{}
	}
	words := struct{ noun, object, verb string }{"variable", "it", "it has"}
	if len(names) > 1 {
		words.noun = "variables"
		words.object = "them"
		words.verb = "they have"
	}
	named := names[:min(len(names), mostVariablesNamed)]
	return newf(warning.WithheldVariable, "the job looks up the %s %s, which its agent has but does not pass on, so "+
		"a real job may need more: %s; if %s no effect on memory, submit %s with workload.ignore_env: [%s]",
		words.noun, lists.JoinFirst(names, mostVariablesNamed), fmt.Sprintf(howToSet, words.object), words.verb,
		matrices, strings.Join(named, ", "))
}

// UntestedAfterCrashes takes the place of Untested if test runs have crashed, since more of them would not help.
func UntestedAfterCrashes(crashes []proto.CrashedCheck) warning.Warning {
	w := newf(warning.Untested, "no run has tested this range of sizes, so a job may need more: its test runs crashed "+
		"at %s, as the status of the sweep that made them shows; %s", CrashedSizes(crashes), SweepAcceptedSizes)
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
