package registry

import (
	"maps"
	"slices"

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

// Ignoring says which matrices list a variable under workload.ignore_env, each in the form that was last submitted.
type Ignoring struct {
	// Listing and NotListing are their sorted names.
	Listing, NotListing []string
}

// IsAgreed reports whether the variable counts as having no effect on memory. That takes the word of all matrices,
// since teams share cells, and one of them must not end a doubt for another.
func (i Ignoring) IsAgreed() bool { return len(i.Listing) > 0 && len(i.NotListing) == 0 }

// FindIgnoring returns what the matrices of some sweeps say of a variable.
func (v View) FindIgnoring(variable string, sweeps []proto.MatrixID) (ignoring Ignoring) {
	byName := map[string]*Sweep{}
	for _, id := range sweeps {
		if s := v.Sweeps[id]; s != nil {
			byName[s.Name] = s
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		switch last := v.LastSubmitted(byName[name].Origin, name); {
		case last == nil: // the fleet has made up this sweep
		case slices.Contains(last.IgnoreEnv, variable):
			ignoring.Listing = append(ignoring.Listing, name)
		default:
			ignoring.NotListing = append(ignoring.NotListing, name)
		}
	}
	return ignoring
}
