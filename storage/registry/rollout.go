package registry

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// SetVerdict stores what came of comparing a sweep with the one that it
// replaces. The same verdict again changes nothing; another one, made when
// there were more recordings, takes its place.
type SetVerdict struct {
	ID      proto.MatrixID     `json:"id"`
	Verdict proto.SweepVerdict `json:"verdict"`
}

func (m *Machine) setVerdictLocked(cmd *SetVerdict) Reply {
	known := m.v.Sweeps[cmd.ID]
	if known == nil {
		return Reply{Refused: fmt.Sprintf("there is no sweep %q", cmd.ID)}
	}
	if !slices.Contains([]proto.VerdictWord{proto.VerdictSame, proto.VerdictChanged, proto.VerdictNeedMore}, cmd.Verdict.Verdict) {
		return Reply{Refused: fmt.Sprintf("a verdict must be \"same\", \"changed\" or \"need more\", not %q", cmd.Verdict.Verdict)}
	}
	if before := known.rollout().Verdict; before != nil && *before == cmd.Verdict {
		return Reply{}
	}
	m.updateRolloutLocked(cmd.ID, func(r *proto.Rollout) { r.Verdict = new(cmd.Verdict) })
	return Reply{Accepted: true}
}

// Acknowledge closes the rollout of a sweep. The registry fills in the time. The same again changes
// nothing, and one that has seen another conclusion takes the place of the earlier one.
type Acknowledge struct {
	ID              proto.MatrixID        `json:"id"`
	Acknowledgement proto.Acknowledgement `json:"acknowledgement"`
	// Lapse is set by the leader when no GPU has an acknowledged stack any more. Only Seen changes then.
	Lapse bool `json:"lapse,omitempty"`
}

func (m *Machine) acknowledgeLocked(cmd *Acknowledge) Reply {
	known := m.v.Sweeps[cmd.ID]
	if known == nil {
		return Reply{Refused: fmt.Sprintf("there is no sweep %q", cmd.ID)}
	}
	before, next := known.rollout().Acknowledged, cmd.Acknowledgement
	if before == nil && cmd.Lapse || before != nil && reflect.DeepEqual(before.Seen, next.Seen) {
		return Reply{}
	}
	next.At = m.v.AppliedTime
	if cmd.Lapse {
		next.By, next.At = before.By, before.At
	}
	m.updateRolloutLocked(cmd.ID, func(r *proto.Rollout) { r.Acknowledged = &next })
	return Reply{Accepted: true}
}

// Standing reports whether the sweep is a standing order for stacks to come.
func (s *Sweep) Standing() bool {
	return s.hasPolicy() && !s.Rollout.Ended && !s.Cancelled
}

func (s *Sweep) hasPolicy() bool { return s.Rollout != nil && s.Rollout.Policy != nil }

// RolloutOf returns a sweep's Rollout as answers show it: a policy that a later one has replaced is marked as ended.
func (v View) RolloutOf(s *Sweep) *proto.Rollout {
	if !s.Standing() {
		return s.Rollout
	}
	var next *Sweep
	for _, t := range v.Sweeps {
		if t.Replaces(s) && (next == nil || t.Index < next.Index) {
			next = t
		}
	}
	if next == nil {
		return s.Rollout
	}
	return s.rolloutBefore(next.ID)
}

// rolloutBefore is RolloutOf, given the next sweep of the same name that has a policy, or "".
func (s *Sweep) rolloutBefore(next proto.MatrixID) *proto.Rollout {
	if next == "" || !s.Standing() {
		return s.Rollout
	}
	rollout := *s.Rollout
	rollout.Ended, rollout.ReplacedBy = true, next
	return &rollout
}

// rollout returns a copy of the sweep's Rollout, which is empty if it has none.
func (s *Sweep) rollout() proto.Rollout { return *cmp.Or(s.Rollout, &proto.Rollout{}) }

func (m *Machine) updateRolloutLocked(id proto.MatrixID, change func(*proto.Rollout)) {
	m.updateSweepLocked(id, func(s *Sweep) {
		s.Rollout = new(s.rollout())
		change(s.Rollout)
	})
}

// repeatTries is how many recordings of a repeat may come to nothing, and
// strangerTries how many may come from agents of another torch or CUDA, before
// the cell is left as it is.
const (
	repeatTries   = 3
	strangerTries = 20
)

// repeats is how many recordings of each cell a sweep asks for beside its
// matrix; 0 for a sweep that is no repeat.
func repeats(r *proto.Rollout) int {
	if r == nil || r.Trigger == nil {
		return 0
	}
	return r.Trigger.Repeats
}

// Missing is how many recordings a repeating sweep still waits for of one of
// its records. What was recorded before the sweep does not count, nor what an
// agent of another torch or CUDA recorded where the sweep is for one stack; a
// cell whose recordings fail is given up.
func (s *Sweep) Missing(r *Record) int {
	wanted := repeats(s.Rollout)
	if wanted == 0 || s.Cancelled || !repeatable(r) {
		return 0
	}
	passed, failed, strange := 0, 0, 0
	on := s.Rollout.Trigger.Stack
	for i := range r.Runs {
		run := &r.Runs[i]
		switch {
		case run.Index <= s.Index || run.Kind != proto.TaskRecord:
		case run.recording() && on != nil && (run.Stack.CUDA != on.CUDA || run.Stack.Torch != on.Torch):
			strange++
		case run.recording():
			passed++
		default:
			failed++
		}
	}
	if failed >= repeatTries || strange >= strangerTries {
		return 0
	}
	return max(0, wanted-passed)
}

// repeatable reports whether a recording more of the record means anything: its
// search has ended with a result.
func repeatable(r *Record) bool {
	return r.Settled != nil && r.Settled.State != proto.CellFailed && r.Settled.State != proto.CellCancelled
}

// issuable reports whether a record takes a request: one in work takes what its
// search asks for, one that has settled takes repeats.
func issuable(r *Record, request IssueRequest) bool {
	if request.Repeat {
		return repeatable(r)
	}
	return r.Settled == nil
}

// refuseRepeatLocked refuses a repeat of what has no result.
func (m *Machine) refuseRepeatLocked(cmd *AddSweep, ids []proto.CellID) string {
	if repeats(cmd.Rollout) == 0 {
		return ""
	}
	for _, id := range ids {
		if r := m.v.Records.Get(Key{Origin: cmd.Origin, Cell: id}); r == nil || r.IsCheck() || !repeatable(r) && m.v.Sweeps[cmd.ID] == nil {
			return fmt.Sprintf("cell %s has no result yet, so there is nothing to repeat", id)
		}
	}
	return ""
}

// closeRepeatsLocked closes the open repeats of a settled record that no other
// live sweep waits for.
func (m *Machine) closeRepeatsLocked(record *Record) []proto.Task {
	if len(record.Open) == 0 || slices.ContainsFunc(record.Sweeps, func(id proto.MatrixID) bool { return m.v.Sweeps[id].Missing(record) > 0 }) {
		return nil
	}
	m.updateLocked(record, func(r *Record) { r.Open = nil })
	return record.openTasks()
}

func (r *Record) openTasks() []proto.Task {
	return lists.Map(r.Open, func(open OpenTask) proto.Task { return open.Task })
}

// recording reports whether the run is an uncapped recording that passed.
func (r *Run) recording() bool {
	return r.Kind == proto.TaskRecord && r.Quota == 0 && r.Outcome.Verdict() == proto.VerdictPass
}

// recordings are what all of the record's recordings showed, in log order.
func (r *Record) recordings() []proto.Recording {
	var out []proto.Recording
	for i := range r.Runs {
		run := &r.Runs[i]
		if !run.recording() {
			continue
		}
		m := run.Meters
		out = append(out, proto.Recording{
			PeakAllocated: known(m.PeakAllocated), PeakReserved: known(m.PeakReserved), ProcessPeak: known(m.ProcessPeak),
			Context: known(m.Context), Weights: known(m.Weights), LoadedReserved: known(m.LoadedReserved),
			CUDA: run.Stack.CUDA, Torch: run.Stack.Torch,
		})
	}
	return out
}
