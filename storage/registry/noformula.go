package registry

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// NoFormula says that a fit gave a group no formula for cap or reserve, because none of its sizes is known to fit the
// card. Nobody waits for a formula then, until the fit has other inputs.
type NoFormula struct {
	Key GroupKey `json:"key"`
	// Inputs is what the formulas would have had as proto.LimitModel.Inputs.
	Inputs string `json:"inputs"`
}

// noteNoFormulaLocked also withdraws the group's earlier formulas for cap and reserve, since they may be too low.
func (m *Machine) noteNoFormulaLocked(cmd *NoFormula) Reply {
	if cmd.Inputs == "" {
		return Reply{Refused: "a fit without formulas must name its inputs"}
	}
	isCap := func(c proto.Coefficients) bool { return c.Target == proto.TargetCap }
	set := m.v.Coefficients[cmd.Key]
	if set != nil && slices.ContainsFunc(set.Models, isCap) {
		m.withdrawLocked(cmd.Key)
	}
	own(m, &m.v.NoFormulas)[cmd.Key] = cmd.Inputs
	return Reply{Accepted: true}
}

// forgetNoFormulaLocked is for a group that has been fitted again.
func (m *Machine) forgetNoFormulaLocked(key GroupKey) {
	if _, noted := m.v.NoFormulas[key]; noted {
		delete(own(m, &m.v.NoFormulas), key)
	}
}

func (v View) writeNoFormulas(s *snapshotWriter) {
	for _, key := range slices.SortedFunc(maps.Keys(v.NoFormulas), GroupKey.Compare) {
		s.line(snapshotLine{NoFormula: &NoFormula{Key: key, Inputs: v.NoFormulas[key]}})
	}
}
