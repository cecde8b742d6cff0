package registry

import (
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// TeamOfMatrix returns the team that is stored with a matrix, or "". All of its sweeps that have one have the same.
func (v View) TeamOfMatrix(origin proto.Origin, name string) string {
	for _, s := range v.Sweeps {
		if s.Team != "" && s.Origin == origin && s.Name == name {
			return s.Team
		}
	}
	return ""
}

// TeamOfImport is TeamOfMatrix for the imported formulas of a workload.
func (v View) TeamOfImport(workload string) string {
	for _, set := range v.Coefficients {
		if set.Team != "" && set.Models[0].Group.Workload.Name == workload {
			return set.Team
		}
	}
	return ""
}

// refuseOtherTeam decides between two teams that take a free name at the same moment. A command without a team passes.
func refuseOtherTeam(name, team string, owner func() string) string {
	if team == "" {
		return ""
	}
	if stored := owner(); stored != "" && stored != team {
		return fmt.Sprintf("the team %s has just taken the name %s: choose another", stored, name)
	}
	return ""
}

func (v View) refuseTeamOfSweep(cmd *AddSweep) string {
	return refuseOtherTeam(cmd.Name, cmd.Team, func() string { return v.TeamOfMatrix(cmd.Origin, cmd.Name) })
}

func (v View) refuseTeamOfImport(cmd *SetCoefficients) string {
	name := cmd.Models[0].Group.Workload.Name
	return refuseOtherTeam(name, cmd.Team, func() string { return v.TeamOfImport(name) })
}

// claimSweepLocked gives a team to a stored sweep that has none, since the same submission again makes no new one.
func (m *Machine) claimSweepLocked(known *Sweep, cmd *AddSweep) {
	if cmd.Team != "" && known.Team == "" && known.Name == cmd.Name {
		m.updateSweepLocked(known.ID, func(s *Sweep) { s.Team = cmd.Team })
	}
}

// claimImportLocked is claimSweepLocked for an import.
func (m *Machine) claimImportLocked(cmd *SetCoefficients) {
	if set := m.v.Coefficients[cmd.Key]; set != nil && cmd.Team != "" && set.Team == "" {
		claimed := *set
		claimed.Team = cmd.Team
		own(m, &m.v.Coefficients)[cmd.Key] = &claimed
	}
}
