package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// IsByHand reports whether somebody has submitted a sweep's matrix, and the fleet has not chosen its cells.
func (s *Sweep) IsByHand() bool {
	trigger := s.rollout().Trigger
	return s.CatchUp == nil && (trigger == nil || trigger.Kind == "")
}

// LastSubmitted returns the sweep with which somebody has last submitted a matrix, or nil.
func (v View) LastSubmitted(origin proto.Origin, name string) (last *Sweep) {
	for _, s := range v.Sweeps {
		isSubmission := s.Origin == origin && s.Name == name && s.IsByHand()
		if isSubmission && (last == nil || s.Index > last.Index) {
			last = s
		}
	}
	return last
}

// listIgnoredVariables returns the variables that have no effect on a job's memory, by the word of some sweeps'
// matrices. Each matrix counts as it was last submitted, so it can take a variable off its list, but not off that of
// another.
func (v View) listIgnoredVariables(sweeps []proto.MatrixID) (names []string) {
	isRead := map[string]bool{}
	for _, id := range sweeps {
		s := v.Sweeps[id]
		if s == nil || isRead[s.Name] {
			continue
		}
		isRead[s.Name] = true
		if last := v.LastSubmitted(s.Origin, s.Name); last != nil {
			names = lists.AddNew(names, last.IgnoreEnv...)
		}
	}
	return names
}

// WithoutIgnored returns those of some withheld variables that the matrices of some sweeps do not list.
func (v View) WithoutIgnored(withheld []proto.WithheldVariable, sweeps []proto.MatrixID) []proto.WithheldVariable {
	if len(withheld) == 0 {
		return nil
	}
	ignored := v.listIgnoredVariables(sweeps)
	return lists.Keep(withheld, func(w proto.WithheldVariable) bool { return !slices.Contains(ignored, w.Name) })
}

func ignoresVariables(c Command) bool {
	hasList := func(add *AddSweep) bool { return add != nil && len(add.IgnoreEnv) > 0 }
	return hasList(c.AddSweep) || hasList(c.jobs().Sweep)
}

func isCredential(v proto.WithheldVariable) bool { return v.Credential }

// dropCredentials leaves them out altogether, since each would be a doubt without its mark.
func dropCredentials(c *Command) {
	habits := &edit(&c.TakeResult).Result.Evidence.Habits
	habits.Withheld = slices.DeleteFunc(slices.Clone(habits.Withheld), isCredential)
}
