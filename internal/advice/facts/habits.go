package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// habitTraits say what a cell's runs have shown of the job's habits.
type habitTraits struct {
	hasLeftovers, hasWithheld bool
	// hasAllocations says that its recording has a digest of them.
	hasAllocations bool
}

func (f *Fact) readHabitTraits() habitTraits {
	return habitTraits{
		hasLeftovers:   len(f.habits.Leftovers) > 0,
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

// Leftovers returns some of the files by which one run of the job changes the next, or nil. Whichever run came first
// has shown them, so they count for all GPUs, variables and parameters of the same command or function, in its version.
func (k *Knowledge) Leftovers() []string {
	hasLeftovers := func(t *Traits) bool { return t.hasLeftovers }
	names := k.findHabits(hasLeftovers).Leftovers
	own := k.Group.Workload
	text, _ := own.Command()
	if len(names) > 0 || !own.IsUsersOwn() || k.reader.Index == nil {
		return names
	}
	for _, t := range k.reader.Tables(k.Origin, own.Name) {
		other := t.Group.Workload
		if other.Params[proto.ParamCommand] == text && other.JobVersion() == own.JobVersion() {
			names = lists.AddNew(names, t.findHabits(hasLeftovers).Leftovers...)
		}
	}
	slices.Sort(names)
	return names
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
