package leftover

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxAcquittals is after how many harmless trials a copy of a job is known not to be changed by its files. A sweep
	// begins with its smallest and its largest size, so the two cover both.
	maxAcquittals = 2
	// maxCulprits bounds the names that are remembered of one command.
	maxCulprits = 256
)

// Judge remembers the trials of one agent. The zero value is ready. It serves one goroutine.
type Judge struct {
	jobs map[jobKey]*job
	// culprits has, by a command's text or a function's name, the files that are known to change its runs.
	culprits map[string][]string
}

type jobKey struct {
	id  proto.JobID
	env string
}

type job struct {
	// open is the trial that has not ended, or nil. One that was interrupted goes on with the job's next task.
	open *Trial
	// resuming is an ended trial whose runs have each gone on from the one before, or nil.
	resuming *Trial
	// acquittals counts the harmless trials, and tried has the places of their files. Both hold for one copy of
	// the job.
	acquittals int
	tried      map[place]bool
	copy       proto.CopyID
}

// place is the folder and the extension of a file. It leaves out the name, which may be a hash or chosen at random.
type place struct{ folder, extension string }

func placeOf(name string) place { return place{kindOf(filepath.Dir(name)), kindOf(filepath.Ext(name))} }

// needsTrial reports whether it is not yet known that a file changes nothing. The acquittals say nothing of a place
// that their runs have not written to, as when a job saves a checkpoint only at some sizes.
func (own *job) needsTrial(name string) bool {
	return own.acquittals < maxAcquittals || !own.tried[placeOf(name)]
}

func (j *Judge) jobOf(task proto.Task) *job {
	key := jobKey{task.Cell.Workload.JobID(task.Origin), proto.EnvString(task.Cell.ProgramEnv())}
	if j.jobs == nil {
		j.jobs = map[jobKey]*job{}
		j.culprits = map[string][]string{}
	}
	if j.jobs[key] == nil {
		j.jobs[key] = &job{tried: map[place]bool{}}
	}
	return j.jobs[key]
}

// Begin takes the run of a task, and returns the trial that is due, or nil. Call End once that needs no more runs.
// copyID is the agent's copy of the job, and empty as long as the fleet does not know it.
func (j *Judge) Begin(task proto.Task, copyID proto.CopyID, run Run) *Trial {
	own := j.jobOf(task)
	own.follow(copyID)
	culpritKinds := lists.Map(j.listCulprits(task), kindOf)
	isCulprit := func(name string) bool { return slices.Contains(culpritKinds, kindOf(name)) }
	switch {
	case own.open != nil:
	case own.hasStoppedResuming(run):
		own.open = &Trial{Task: own.resuming.Task, first: own.resuming.first, patience: maxLaterRuns}
		own.resuming = nil
	case task.Kind != proto.TaskRecord || !run.HasPassed:
	case slices.ContainsFunc(run.Left, isCulprit):
		own.open = &Trial{Task: task, first: run, patience: 1}
	case slices.ContainsFunc(run.Left, own.needsTrial):
		own.open = &Trial{Task: task, first: run, patience: maxLaterRuns}
	}
	return own.open
}

// follow forgets what was found of another copy, which an edit may have changed.
func (own *job) follow(copyID proto.CopyID) {
	if own.copy != "" && own.copy != copyID {
		*own = job{tried: map[place]bool{}}
	}
	own.copy = copyID
}

// hasStoppedResuming reports whether a run has read the job's progress, and added nothing, or has taken nothing from
// its queue. The job may have finished.
func (own *job) hasStoppedResuming(run Run) bool {
	isIdle := run.HasPassed || run.Peak == 0 // and not cut short by its cap
	if own.resuming == nil || !isIdle {
		return false
	}
	if own.resuming.isUsingUp() && len(run.Removed) == 0 {
		return true
	}
	return len(run.Left) == 0 && len(run.listRead(own.resuming.listProgress())) > 0
}

// Abandon drops the trial of a task's job without a verdict, since an edit may be why its runs differ.
func (j *Judge) Abandon(task proto.Task) { j.jobOf(task).open = nil }

// End ends the trial of a task's job, if there is one. It returns the files by which the job's own output changes it,
// as far as the trial or the task's run shows that. Those that it has removed are not held against later runs, since
// a mended job reads them again.
func (j *Judge) End(task proto.Task, run Run) (culprits, removed []string) {
	own := j.jobOf(task)
	culprits = lists.AddNew(run.listRead(j.listCulprits(task)), listUnmended(task, run)...)
	trial := own.open
	own.open = nil
	switch {
	case trial == nil:
	case trial.isExplained():
		own.acquit(trial)
	default:
		isStillThere := func(name string) bool { return !slices.Contains(trial.first.Removed, name) }
		suspects := lists.Keep(trial.listSuspects(), isStillThere)
		culprits = lists.AddNew(suspects, culprits...)
		removed = trial.listRemoved(suspects)
	}
	culprits = culprits[:min(len(culprits), proto.MaxHabitNames)]
	if program := programOf(task); len(j.culprits[program]) < maxCulprits {
		j.culprits[program] = lists.AddNew(j.culprits[program], culprits...)
	}
	return culprits, removed[:min(len(removed), proto.MaxHabitNames)]
}

func programOf(task proto.Task) string {
	command, _ := task.Cell.Workload.Command()
	return cmp.Or(command, task.Cell.Workload.Name)
}

// listCulprits returns the files that this agent or the fleet knows to change the runs of a task's command.
func (j *Judge) listCulprits(task proto.Task) []string {
	command, _ := task.Cell.Workload.Command()
	return lists.AddNew(slices.Clone(j.culprits[programOf(task)]), task.Leftovers[command]...)
}

// listUnmended returns the files that have changed the runs of an earlier command, if a run still reads every kind of
// them. Of several kinds some may be harmless, and a mended command goes on reading those.
func listUnmended(task proto.Task, run Run) (names []string) {
	for _, command := range slices.Sorted(maps.Keys(task.Leftovers)) {
		blamed := task.Leftovers[command]
		read := run.listRead(blamed)
		if len(lists.Distinct(read, kindOf)) == len(lists.Distinct(blamed, kindOf)) {
			names = append(names, read...)
		}
	}
	return names
}

func (own *job) acquit(trial *Trial) {
	own.acquittals++
	for _, name := range trial.first.Left {
		own.tried[placeOf(name)] = true
	}
	goesOn := len(trial.listProgress()) > 0 || trial.isUsingUp()
	if own.resuming == nil && goesOn {
		own.resuming = trial
	}
}

var wordWithDigit = lazyregexp.New(`[[:alnum:]]*[0-9][[:alnum:]]*`)

// kindOf returns what names have in common that differ only in a size, a time or an id.
func kindOf(name string) string { return wordWithDigit().ReplaceAllString(name, "#") }
