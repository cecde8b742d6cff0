package facts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// habitTraits say what a cell's runs have shown of the job's habits.
type habitTraits struct {
	hasLeftovers, hasRemoved bool
	// withheld is equal for the cells that have looked up the same variables in vain.
	withheld string
	// hasAllocations says that its recording has a digest of them.
	hasAllocations bool
	stepTraits
}

func (f *Fact) readHabitTraits() habitTraits {
	return habitTraits{
		hasLeftovers:   len(f.habits.Leftovers) > 0,
		hasRemoved:     len(f.habits.Removed) > 0,
		withheld:       strings.Join(lists.Map(f.habits.Withheld, describeVariable), " "),
		hasAllocations: f.readAllocations().digest != "",
		stepTraits:     f.readStepTraits(),
	}
}

func describeVariable(v proto.WithheldVariable) string { return fmt.Sprint(v) }

// readHabits returns those of a cell's newest measurement. While an earlier one is in force, its variables count too.
func readHabits(newest, inForce *registry.Record) proto.Habits {
	if inForce == newest {
		return newest.Habits()
	}
	return registry.JoinHabits(newest.Habits(), proto.Habits{Withheld: inForce.Habits().Withheld})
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

// listWithheld returns the variables that any of the table's runs has asked its agent for in vain, sorted by name.
func (t *Table) listWithheld() (withheld []proto.WithheldVariable) {
	hasWithheld := func(t *Traits) bool { return t.withheld != "" }
	for _, cells := range []*Set{t.Cells, t.unlisted} {
		for _, f := range cells.Overview().Keep(hasWithheld).Examples() {
			withheld = lists.AddNew(withheld, f.habits.Withheld...)
		}
	}
	slices.SortStableFunc(withheld, func(a, b proto.WithheldVariable) int { return cmp.Compare(a.Name, b.Name) })
	return withheld
}

// WithheldVariables returns the variables that the job has asked for in vain, sorted by name. It leaves out those that
// all of its matrices list as having no effect on memory. Where only some do, it also returns the names of the others.
func (k *Knowledge) WithheldVariables() (withheld []proto.WithheldVariable, notListing []string) {
	own := k.listWithheld()
	if len(own) == 0 {
		return nil, nil
	}
	sweeps := k.groupSweepsByWithheld()
	for _, v := range own {
		ignoring := k.reader.View.FindIgnoring(v.Name, sweeps[v.Name])
		if !ignoring.IsAgreed() {
			withheld = append(withheld, v)
		}
		if len(ignoring.Listing) > 0 && !v.Credential {
			notListing = lists.AddNew(notListing, ignoring.NotListing...)
		}
	}
	return withheld, notListing
}

// groupSweepsByWithheld returns for each variable the sweeps in which the same command or function has asked for it in
// vain. Those of other GPUs, drivers and versions count too, or the first team to measure one would speak for all.
func (k *Knowledge) groupSweepsByWithheld() map[string][]proto.MatrixID {
	tables := []*Table{k.Table}
	if k.reader.Index != nil {
		tables = append(tables, k.reader.Tables(k.Origin, k.Group.Workload.Name)...)
	}
	command, _ := k.Group.Workload.Command()
	sweeps := map[string][]proto.MatrixID{}
	for _, t := range tables {
		if t.Group.Workload.Params[proto.ParamCommand] != command {
			continue
		}
		for _, v := range t.listWithheld() {
			sweeps[v.Name] = append(sweeps[v.Name], t.sweeps...)
		}
	}
	return sweeps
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
