package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// repeats finds the recordings that repeating sweeps still want, one at a time
// for each cell.
type repeats struct {
	sweeps map[proto.MatrixID]*registry.Sweep
	wanted ordered[*memo]
}

func byCell(a, b *memo) int { return cmp.Or(a.record.Cell.Compare(b.record.Cell), byKey(a, b)) }

// repeating reports whether a sweep may want repeats; nil does not.
func repeating(s *registry.Sweep) bool {
	return s != nil && !s.Cancelled && s.Rollout != nil && s.Rollout.Trigger != nil && s.Rollout.Trigger.Repeats > 0 && s.Rollout.Verdict == nil
}

// update takes the sweeps, and looks at the cells of those that have begun or ceased
// to repeat.
func (r *repeats) update(sweeps map[proto.MatrixID]*registry.Sweep, cells map[registry.Key]*memo) {
	if registry.Same(r.sweeps, sweeps) {
		return
	}
	before := r.sweeps
	r.sweeps = sweeps
	for id, s := range sweeps {
		if s != before[id] && (repeating(s) || repeating(before[id])) {
			for _, cell := range s.Cells {
				if m := cells[registry.Key{Origin: s.Origin, Cell: cell}]; m != nil {
					r.see(m)
				}
			}
		}
	}
}

func (r *repeats) see(m *memo) {
	r.wanted.keep(m, len(m.record.Open) == 0 && slices.ContainsFunc(m.record.Sweeps, func(id proto.MatrixID) bool {
		return repeating(r.sweeps[id]) && r.sweeps[id].Missing(m.record) > 0
	}))
}

func (r *repeats) requests() (out []registry.IssueRequest) {
	for m := range r.wanted.all {
		out = append(out, registry.IssueRequest{Key: m.key, Kind: proto.TaskRecord, TimeoutSeconds: TimeoutSeconds(m.record.Cell), Repeat: true})
	}
	return out
}
