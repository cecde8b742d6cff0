package registry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

func (m *Machine) setPredictionLocked(cmd *SetPrediction) Reply {
	record := m.v.Records.Get(cmd.Key)
	switch {
	case record == nil:
		return Reply{Refused: fmt.Sprintf("there is no %s cell %q", cmd.Key.Origin, cmd.Key.Cell)}
	case record.Settled != nil:
		return Reply{Refused: fmt.Sprintf("cell %s has settled", cmd.Key.Cell)}
	case (cmd.Prediction.Trace == "") == (cmd.Prediction.Program == ""):
		return Reply{Refused: fmt.Sprintf("the prediction for cell %s must name either a recording or a memory model", cmd.Key.Cell)}
	case record.Prediction != nil && record.Prediction.Trace == cmd.Prediction.Trace && record.Prediction.Program == cmd.Prediction.Program:
		return Reply{}
	}
	prediction := cmd.Prediction
	prediction.FailBands = notNil(prediction.FailBands)
	m.updateLocked(record, func(r *Record) {
		r.Prediction = &prediction
		r.BorrowedAt = cmd.BorrowedAt
	})
	return Reply{Accepted: true}
}

func (m *Machine) settleLocked(cmd *Settle) Reply {
	record := m.v.Records.Get(cmd.Key)
	switch {
	case record == nil:
		return Reply{Refused: fmt.Sprintf("there is no %s cell %q", cmd.Key.Origin, cmd.Key.Cell)}
	case record.Settled != nil:
		return Reply{Refused: fmt.Sprintf("cell %s has settled as %s", cmd.Key.Cell, record.Settled.State)}
	case len(record.Open) > 0:
		return Reply{Refused: fmt.Sprintf("cell %s has %d open tasks", cmd.Key.Cell, len(record.Open))}
	case len(record.Runs) != cmd.Runs:
		return Reply{Refused: fmt.Sprintf("cell %s has %d runs, but had %d when this step was planned", cmd.Key.Cell, len(record.Runs), cmd.Runs)}
	case cmd.Seen != 0 && record.LastIndex > cmd.Seen:
		return Reply{Refused: fmt.Sprintf("cell %s changed at raft index %d, after this step was planned at %d", cmd.Key.Cell, record.LastIndex, cmd.Seen)}
	case !slices.Contains(settledStates(), cmd.Settlement.State):
		return Reply{Refused: fmt.Sprintf("cell %s cannot settle as %q", cmd.Key.Cell, cmd.Settlement.State)}
	}
	settlement := cmd.Settlement
	settlement.Index, settlement.Revision = m.v.AppliedIndex, m.revisionLocked(cmd.Key)
	settlement.Boundary.FailBands = notNil(settlement.Boundary.FailBands)
	m.updateLocked(record, func(r *Record) {
		r.Settled = &settlement
		r.dropStandIn()
	})
	if cmd.KeepResults && m.keepResultLocked(record) {
		return Reply{Accepted: true}
	}
	m.withdrawAbandonedLocked(record)
	if cmd.KeepResults && record.InForce().borrows() && !m.isGroupRerunningLocked(record.Cell) {
		m.releaseUnusedLocked()
	}
	return Reply{Accepted: true}
}

// revisionLocked is the number of a cell's next settlement.
func (m *Machine) revisionLocked(key Key) int {
	if earlier := m.v.Settlements[key]; len(earlier) > 0 {
		return earlier[len(earlier)-1].Revision + 1
	}
	return 1
}

// reopenLocked keeps the settlement that a record is about to lose.
func (m *Machine) reopenLocked(key Key, lost *Settlement) {
	earlier := append(slices.Clip(m.v.Settlements[key]), lost)
	own(m, &m.v.Settlements)[key] = slices.Clone(earlier[max(0, len(earlier)-HistoryLimit):])
}

// settledStates are the states that a plan may settle a cell in. Cancelled is
// not one: only CancelSweep knows whether another sweep wants the cell.
func settledStates() []proto.CellState {
	return []proto.CellState{proto.CellCertified, proto.CellPredicted, proto.CellBisected, proto.CellAdaptive, proto.CellFailed}
}

func (m *Machine) setCoefficientsLocked(cmd *SetCoefficients) Reply {
	if why := refuseCoefficients(cmd); why != "" {
		return Reply{Refused: why}
	}
	if why := m.v.refuseTeamOfImport(cmd); why != "" {
		return Reply{Refused: why}
	}
	m.claimImportLocked(cmd)
	evidence := slices.Clone(cmd.Evidence)
	slices.Sort(evidence)
	evidence = slices.Compact(evidence)
	before := m.v.Coefficients[cmd.Key]
	if before == nil && len(m.v.History[cmd.Key]) > 0 && slices.ContainsFunc(evidence, m.isDiscardedLocked) {
		return Reply{Refused: "a result that these coefficients were fitted to has been retracted"}
	}
	added := m.addChecksLocked(cmd.Key.Origin, cmd.Checks)
	if before != nil && slices.Equal(before.Evidence, evidence) && canonical(before.Models) == canonical(cmd.Models) {
		return Reply{Accepted: added}
	}
	if before != nil && cmd.OneSeries && before.hasSameFormulas(cmd.Models) {
		refitted := *before
		refitted.Models = cmd.Models
		refitted.Evidence = evidence
		refitted.Refitted = m.v.AppliedIndex
		own(m, &m.v.Coefficients)[cmd.Key] = &refitted
		return Reply{Accepted: true}
	}
	m.addFitLocked(cmd, evidence)
	return Reply{Accepted: true}
}

// addFitLocked stores a fit as a group's next revision.
func (m *Machine) addFitLocked(cmd *SetCoefficients, evidence []proto.TaskID) {
	set := &CoefficientSet{Key: cmd.Key, Models: cmd.Models, Evidence: evidence, Revision: m.v.nextRevision(cmd.Key),
		Index: m.v.AppliedIndex, Fitted: m.v.AppliedTime, Team: cmd.Team}
	if cmd.OneSeries {
		set.Revision = max(set.Revision, m.v.lastOfSeries(cmd.Key, cmd.Models[0].Group)+1)
		set.Asked = m.firstAskedLocked(cmd)
	}
	if before := m.v.Coefficients[cmd.Key]; before != nil {
		set.Asked = before.Asked
		set.Team = before.Team
		earlier := append(slices.Clip(m.v.History[cmd.Key]), before)
		if !cmd.KeepAll && len(m.v.Served) == 0 { // revisions refer to earlier fits
			earlier = slices.Clone(earlier[max(0, len(earlier)-HistoryLimit):])
		}
		own(m, &m.v.History)[cmd.Key] = earlier
	}
	own(m, &m.v.Coefficients)[cmd.Key] = set
	m.forgetNoFormulaLocked(cmd.Key)
}

// refuseCoefficients holds apart what must never be mixed: a model of another
// group, quota kind or origin, and evidence of another origin.
func refuseCoefficients(cmd *SetCoefficients) string {
	if _, err := proto.ParseOrigin(string(cmd.Key.Origin)); err != nil {
		return err.Error()
	}
	if len(cmd.Models) == 0 {
		return "a set of coefficients needs at least one model"
	}
	for _, model := range cmd.Models {
		if key := groupKey(model.Origin, model.QuotaKind, model.Group); key != cmd.Key {
			return fmt.Sprintf("the model for %s %s %s belongs to a different group of coefficients", key.Origin, key.QuotaKind, key.Group)
		}
	}
	prefix := originPrefix(cmd.Key.Origin)
	for _, task := range cmd.Evidence {
		if !strings.HasPrefix(string(task), prefix) {
			return fmt.Sprintf("the result of task %s cannot be used for %s coefficients", task, cmd.Key.Origin)
		}
	}
	return ""
}

func (m *Machine) setMemberLocked(cmd *SetMember) Reply {
	if cmd.Member.ID == "" {
		return Reply{Refused: "a member needs an id"}
	}
	switch known, ok := m.v.Members[cmd.Member.ID]; {
	case cmd.Member.API == "" && !ok, ok && known == cmd.Member:
		return Reply{}
	case cmd.Member.API == "":
		delete(own(m, &m.v.Members), cmd.Member.ID)
	default:
		own(m, &m.v.Members)[cmd.Member.ID] = cmd.Member
	}
	return Reply{Accepted: true}
}

// notNil keeps an empty list from becoming null in JSON.
func notNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
