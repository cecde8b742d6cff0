package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// NewStandings returns the standings that the inventory lacks.
func (vs Verdicts) NewStandings() map[proto.AgentID]registry.Standing {
	standings := map[proto.AgentID]registry.Standing{}
	for id, m := range vs {
		if standing := m.standing(); standing != m.gpu.Standing && !m.keepsStanding() {
			standings[id] = standing
		}
	}
	return standings
}

// keepsStanding reports whether a GPU is offline, was judged as it is, and has not been set aside since.
func (m *Verdict) keepsStanding() bool {
	wasJudged := m.gpu.Standing != "" && m.gpu.Standing != registry.StandingChanged
	return !m.gpu.Online && wasJudged && !m.SetAside
}

func (m *Verdict) differsFromOthers() bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return !f.certified })
}

func (m *Verdict) standing() registry.Standing {
	switch {
	case !m.differsFromOthers():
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

// asChanged returns the entry of a GPU that has changed, and has to be judged anew.
func asChanged(s registry.Sighting) registry.Sighting {
	s.WasNormal = false
	if s.Standing != "" {
		s.Standing = registry.StandingChanged
	}
	return s
}

// asFirstMeasured returns the entry of a GPU that has got its first baseline. That shows no repair, but a GPU that
// passed as normal without one is as good as new.
func asFirstMeasured(s registry.Sighting) registry.Sighting {
	s.WasNormal = false
	if s.Standing == registry.StandingNormal {
		s.Standing = ""
	}
	return s
}
