package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// NewStandings returns the standings that the inventory lacks. An offline GPU keeps the one that it has.
func (vs Verdicts) NewStandings() map[proto.AgentID]registry.Standing {
	standings := map[proto.AgentID]registry.Standing{}
	for id, m := range vs {
		keepsItsOwn := !m.gpu.Online && m.gpu.Standing != ""
		if standing := m.standing(); !keepsItsOwn && standing != m.gpu.Standing {
			standings[id] = standing
		}
	}
	return standings
}

func (m *Verdict) standing() registry.Standing {
	differsFromOthers := slices.ContainsFunc(m.findings, func(f finding) bool { return !f.certified })
	switch {
	case !differsFromOthers:
		return registry.StandingNormal
	case m.SetAside:
		return registry.StandingSetAside
	case m.gpu.Standing == registry.StandingSetAside: // it works only while the normal GPUs are offline
		return registry.StandingSetAside
	}
	return registry.StandingDiffers
}

// staysNormal reports whether a GPU was normal when it went offline. Answers cover its baseline, so that is not held
// against it when the other GPUs change.
func (m *Verdict) staysNormal() bool {
	return !m.gpu.Online && m.gpu.Standing == registry.StandingNormal
}

// withoutStanding returns the entry of a GPU that has changed, and has to be judged anew.
func withoutStanding(s registry.Sighting) registry.Sighting {
	s.Standing = ""
	s.WasNormal = false
	return s
}
