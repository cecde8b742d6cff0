package leftover

import (
	"path/filepath"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxLaterRuns is how many must all be unlike the first. Noise like a coin's does that once in 128.
	maxLaterRuns = 7
	// maxFailures ends a trial sooner in which no later run passes, since each of them may hang.
	maxFailures = 3
	// The first run of a job that varies may lie this many times the spread of the later ones outside them, or by one
	// part in slackWithin.
	spreadsOfNoise = 3
	slackWithin    = 50
)

// Trial holds a recording that has left files against later recordings of its task.
type Trial struct {
	// Task is the one to record again.
	Task  proto.Task
	first Run
	later []Run
	// patience is how many later runs it may take.
	patience int
}

// NeedsRun reports whether another recording may still explain the first. It is false for nil.
func (t *Trial) NeedsRun() bool {
	if t == nil {
		return false
	}
	neverPasses := len(t.later) >= maxFailures && len(t.listPasses()) == 0
	return len(t.later) < t.patience && !neverPasses && !t.isExplained()
}

// Add takes a further recording of the task.
func (t *Trial) Add(run Run) { t.later = append(t.later, run) }

func (t *Trial) listPasses() []Run {
	return lists.Keep(t.later, func(run Run) bool { return run.HasPassed })
}

// isExplained reports whether the first run is like the later ones, or differs from them for a harmless reason.
func (t *Trial) isExplained() bool {
	passes := t.listPasses()
	isLikeFirst := func(run Run) bool { return run.allocatesLike(t.first) || t.isOnlyWarmer(run) }
	return slices.ContainsFunc(passes, isLikeFirst) || t.isNoise(passes)
}

// isOnlyWarmer reports whether a run has used what a compiler made in the first, and has read nothing else of that.
func (t *Trial) isOnlyWarmer(run Run) bool {
	return t.first.HasCompiled && run.UsedCompiled && len(run.listRead(t.first.Left)) == 0
}

// isNoise reports whether the later runs differ from each other, by about as much as they do from the first.
func (t *Trial) isNoise(passes []Run) bool {
	if !slices.ContainsFunc(passes, func(run Run) bool { return !run.allocatesLike(passes[0]) }) {
		return false
	}
	peakOf := func(run Run) int64 { return int64(run.Peak) }
	eventsOf := func(run Run) int64 { return int64(run.Events) }
	hasUsualPeak := isAmong(peakOf(t.first), lists.Map(passes, peakOf))
	return hasUsualPeak && isAmong(eventsOf(t.first), lists.Map(passes, eventsOf))
}

// isAmong reports whether a first amount may be a chance one of the later amounts.
func isAmong(first int64, later []int64) bool {
	lowest := slices.Min(later)
	highest := slices.Max(later)
	slack := max(spreadsOfNoise*(highest-lowest), first/slackWithin)
	isClose := first >= lowest-slack && first <= highest+slack
	return isClose && !isDrifting(append([]int64{first}, later...))
}

// isDrifting reports whether some amounts rise or fall from each to the next, as when a job loads all earlier results.
func isDrifting(amounts []int64) bool {
	rises := true
	falls := true
	for i, amount := range amounts[1:] {
		rises = rises && amount > amounts[i]
		falls = falls && amount < amounts[i]
	}
	return rises || falls
}

// listSuspects returns what the first run has left, as far as possible only what the later runs have looked at.
func (t *Trial) listSuspects() []string {
	for _, hasUsed := range []func(Run, string) bool{Run.hasRead, Run.hasFound, hasListed} {
		isUsed := func(name string) bool {
			return slices.ContainsFunc(t.later, func(run Run) bool { return hasUsed(run, name) })
		}
		if used := lists.Keep(t.first.Left, isUsed); len(used) > 0 {
			return used
		}
	}
	return t.first.Left
}

// listRemoved returns what the first run has taken away. An older checkpoint that has made room for a new one does not
// count, if the new one is among the suspects.
func (t *Trial) listRemoved(suspects []string) []string {
	return lists.Keep(t.first.Removed, func(name string) bool {
		isSuccessor := func(other string) bool {
			return filepath.Dir(other) == filepath.Dir(name) && kindOf(other) == kindOf(name)
		}
		return !slices.ContainsFunc(suspects, isSuccessor)
	})
}

// isUsingUp reports whether one run after another has taken files away, as from a queue that will be empty one day.
func (t *Trial) isUsingUp() bool {
	hasRemoved := func(run Run) bool { return len(run.Removed) > 0 }
	return hasRemoved(t.first) && slices.ContainsFunc(t.later, hasRemoved)
}

func hasListed(run Run, name string) bool {
	_, isFound := run.Found[filepath.Dir(name)]
	return isFound
}

// listProgress returns the files that a later run has read and then written again, as a job does that resumes.
func (t *Trial) listProgress() (names []string) {
	for _, run := range t.later {
		if len(run.Left) > 0 {
			names = lists.AddNew(names, run.listRead(t.first.Left)...)
		}
	}
	return names
}
