package registry

import (
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Setup is what a matrix's results on some GPUs depend on. The fleet has changed when a GPU gets another.
type Setup struct {
	GPU    string `json:"gpu"`
	Driver string `json:"driver"`
	Torch  string `json:"torch,omitempty"`
	CUDA   string `json:"cuda,omitempty"`
	// Context and Usable are the GPUs' baseline. They are 0 if they are not known.
	Context proto.Bytes `json:"context_bytes,omitempty"`
	Usable  proto.Bytes `json:"usable_bytes,omitempty"`
	// Jobs is a digest of what their agents run for the matrix.
	Jobs string `json:"jobs,omitempty"`
}

// addsNothingTo reports whether a setup differs from a known one at most by noise, or in readings that it lacks itself.
// A reading that only the known one lacks may be a change, and so counts as one.
func (s Setup) addsNothingTo(known Setup) bool {
	isKnown := func(now, then proto.Bytes) bool { return now == 0 || max(now-then, then-now) <= Tolerance }
	if !isKnown(s.Context, known.Context) || !isKnown(s.Usable, known.Usable) {
		return false
	}
	s.Context = known.Context
	s.Usable = known.Usable
	return s == known
}

// Setups is a list in which each one adds something to those before it.
type Setups []Setup

// With returns the list with more setups.
func (list Setups) With(more ...Setup) Setups {
	for _, s := range more {
		if !slices.ContainsFunc(list, s.addsNothingTo) {
			list = append(slices.Clip(list), s)
		}
	}
	return list
}

// Include reports whether some setups add nothing to the list.
func (list Setups) Include(others Setups) bool { return len(list.With(others...)) == len(list) }

// CatchUp marks a sweep whose cells the fleet has chosen, because they were missing or out of date.
type CatchUp struct {
	// Setups are those of its GPU model and driver at the time. Its cells are not tried again until there is another.
	Setups Setups `json:"setups,omitempty"`
	// ForOthers says that its own matrix was cancelled, and that it ran because other answers rest on its cells.
	ForOthers bool `json:"for_others,omitempty"`
	// Shared are the cells that another matrix has measured again, or is measuring. They do not start over.
	Shared []proto.CellID `json:"shared,omitempty"`
}

// withoutShared returns the cells that start over in a sweep that measures again. c may be nil.
func (c *CatchUp) withoutShared(ids []proto.CellID) []proto.CellID {
	if c == nil {
		return ids
	}
	isShared := map[proto.CellID]bool{}
	for _, id := range c.Shared {
		isShared[id] = true
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id proto.CellID) bool { return isShared[id] })
}

// Dismissal says that nobody needs a matrix's answers, until the next change.
type Dismissal struct {
	// By is the name of the operator's token, if there is one.
	By string `json:"by,omitempty"`
	// Setups are those of the matrix's GPUs at the time.
	Setups Setups `json:"setups,omitempty"`
	// At and Index are those of the log entry. The registry fills them in.
	At    time.Time `json:"at,omitzero"`
	Index uint64    `json:"index,omitempty"`
}

// Dismiss stores a dismissal with one of the matrix's sweeps.
type Dismiss struct {
	ID        proto.MatrixID `json:"id"`
	Dismissal Dismissal      `json:"dismissal"`
}

func (m *Machine) dismissLocked(cmd *Dismiss) Reply {
	if m.v.Sweeps[cmd.ID] == nil {
		return Reply{Refused: fmt.Sprintf("there is no sweep %q", cmd.ID)}
	}
	dismissal := cmd.Dismissal
	dismissal.At = m.v.AppliedTime
	dismissal.Index = m.v.AppliedIndex
	m.updateSweepLocked(cmd.ID, func(s *Sweep) { s.Dismissed = &dismissal })
	return Reply{Accepted: true}
}

// AsksAsMuch reports whether a sweep with the search a leaves nothing to do for one with b, check runs included.
func AsksAsMuch(a, b proto.Search) bool { return a.Checks >= b.Checks && widen(a, b) == widen(a, a) }
