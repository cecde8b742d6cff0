package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Habits returns what agents have noticed in the cell's runs. The leftovers of earlier measurements count too: to
// measure a job again does not mend it, and its new runs would find the files in place.
func (r *Record) Habits() (habits proto.Habits) {
	for i := range r.Runs {
		habits = JoinHabits(habits, r.Runs[i].Habits)
	}
	for _, earlier := range r.Earlier {
		if earlier.Replaced > 0 && !earlier.Wrong {
			habits = habits.WithFilesOf(earlier.Habits())
		}
	}
	return habits
}

// JoinHabits returns the names that are in either of two, each once. It changes neither.
func JoinHabits(a, b proto.Habits) proto.Habits {
	a.Withheld = lists.AddNew(slices.Clip(a.Withheld), b.Withheld...)
	return a.WithFilesOf(b)
}

// CrashedCheck describes a check run that has crashed or hung, and so tested nothing. It is false for all else.
func (r *Record) CrashedCheck() (proto.CrashedCheck, bool) {
	if !r.IsCheck() || r.State() != proto.CellFailed || r.Tested() {
		return proto.CrashedCheck{}, false
	}
	for _, run := range slices.Backward(r.Runs) {
		if run.Outcome == proto.OutcomeCrash || run.Outcome == proto.OutcomeHang {
			return proto.CrashedCheck{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch, Why: run.Why}, true
		}
	}
	return proto.CrashedCheck{}, false
}

// addHabits says in a sweep's report what its cells and check runs have shown of the job's habits.
func (v View) addHabits(report *proto.Report, sweep *Sweep, cells []*Record) {
	var sweeps []proto.MatrixID
	for _, r := range cells {
		habits := r.Habits()
		report.Habits = JoinHabits(report.Habits, habits)
		if len(habits.Withheld) > 0 {
			sweeps = append(sweeps, r.Sweeps...)
		}
	}
	for _, id := range sweep.Checks {
		r := v.Records.Get(Key{Origin: sweep.Origin, Cell: id})
		if r == nil { // retracted
			continue
		}
		report.Habits = JoinHabits(report.Habits, r.Habits())
		if crash, hasCrashed := r.CrashedCheck(); hasCrashed {
			report.CrashedChecks = append(report.CrashedChecks, crash)
		}
	}
	sweeps = append(sweeps, sweep.ID)
	report.Habits.Withheld = lists.Keep(report.Habits.Withheld, func(w proto.WithheldVariable) bool {
		return !v.FindIgnoring(w.Name, sweeps).IsAgreed()
	})
	slices.SortStableFunc(report.CrashedChecks, func(a, b proto.CrashedCheck) int {
		return cmp.Or(a.Batch-b.Batch, a.SeqLen-b.SeqLen)
	})
}
