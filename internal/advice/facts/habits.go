package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// habitTraits say what a cell's runs have shown of the job's habits.
type habitTraits struct {
	hasLeftovers, hasRemoved, hasWithheld bool
	// hasAllocations says that its recording has a digest of them.
	hasAllocations bool
}

func (f *Fact) readHabitTraits() habitTraits {
	return habitTraits{
		hasLeftovers:   len(f.habits.Leftovers) > 0,
		hasRemoved:     len(f.habits.Removed) > 0,
		hasWithheld:    len(f.habits.Withheld) > 0,
		hasAllocations: f.readAllocations().digest != "",
	}
}

// findHabits returns those of the first of the table's cells that passes a test.
func (t *Table) findHabits(test func(*Traits) bool) proto.Habits {
	for _, cells := range []*Set{t.Cells, t.unlisted} {
		if f := cells.Find(Filter{Domain: Everywhere(), Test: test}); f != nil {
			return f.habits
		}
	}
	return proto.Habits{}
}

// findChangedFiles returns some of the files that the table's runs have left, and some that they have removed.
func (t *Table) findChangedFiles() proto.Habits {
	return proto.Habits{
		Leftovers: t.findHabits(func(t *Traits) bool { return t.hasLeftovers }).Leftovers,
		Removed:   t.findHabits(func(t *Traits) bool { return t.hasRemoved }).Removed,
	}
}

// ChangedFiles returns some of the files by which one run of the job changes the next, if any. Whichever run came first
// has shown them, so they count for all GPUs, variables and parameters of the same command or function, in its version.
func (k *Knowledge) ChangedFiles() proto.Habits {
	files := k.findChangedFiles()
	own := k.Group.Workload
	text, _ := own.Command()
	if files.ChangesNextRun() || !own.IsUsersOwn() || k.reader.Index == nil {
		return files
	}
	for _, t := range k.reader.Tables(k.Origin, own.Name) {
		other := t.Group.Workload
		if other.Params[proto.ParamCommand] == text && other.JobVersion() == own.JobVersion() {
			files = files.WithFilesOf(t.findChangedFiles())
		}
	}
	slices.Sort(files.Leftovers)
	slices.Sort(files.Removed)
	return files
}

// WithheldVariables returns the variables that the job has asked its agents for in vain.
func (k *Knowledge) WithheldVariables() []proto.WithheldVariable {
	return k.findHabits(func(t *Traits) bool { return t.hasWithheld }).Withheld
}

// CrashedChecks returns the job's check runs that have crashed, in the order of Checks.
func (k *Knowledge) CrashedChecks() (crashes []proto.CrashedCheck) {
	for _, f := range k.Checks() {
		if crash, hasCrashed := f.record.CrashedCheck(); hasCrashed {
			crashes = append(crashes, crash)
		}
	}
	return crashes
}
