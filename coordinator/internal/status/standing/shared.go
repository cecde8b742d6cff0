package standing

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A team's report compares its own sweeps. So a cell that several matrices have runs once, but is in a sweep of each.

// asksFor reports whether a sweep wants the answer for one of its cells.
func asksFor(s *registry.Sweep, cell proto.CellID) bool {
	return AsksForAnswers(s) && !s.HasRetracted(cell)
}

// IsAskedBy reports whether some sweep of the same request as a given one wants the answer for a cell.
func IsAskedBy(view registry.View, of *registry.Sweep, r *registry.Record) bool {
	return slices.ContainsFunc(r.Sweeps, func(id proto.MatrixID) bool {
		s := view.Sweeps[id]
		return s.Name == of.Name && asksFor(s, r.Key.Cell) && requestKeyOf(s) == requestKeyOf(of)
	})
}

// hasMissed reports whether no sweep of a matrix has the newest measurement of a cell.
func hasMissed(view registry.View, name string, r *registry.Record) bool {
	for _, id := range slices.Backward(r.Sweeps) {
		if s := view.Sweeps[id]; s.Name == name && !isHelper(s) {
			return view.RecordOf(s, r.Key.Cell) != r
		}
	}
	return true
}

// FindLeftOut returns a sweep of a matrix that wants a cell and has missed its newest measurement, or nil.
func FindLeftOut(view registry.View, r *registry.Record) *registry.Sweep {
	for _, id := range slices.Backward(r.Sweeps) {
		if s := view.Sweeps[id]; asksFor(s, r.Key.Cell) && hasMissed(view, s.Name, r) {
			return s
		}
	}
	return nil
}

// addSharedCells returns the order's cells with those of its matrix that others have measured again on the same stack.
// shared names those that need not start over.
func (o Order) addSharedCells(view registry.View) (cells []proto.Cell, shared []proto.CellID) {
	cells = slices.Clone(o.Cells)
	isOrdered := map[proto.CellID]bool{}
	for _, c := range o.Cells {
		isOrdered[c.ID()] = true
	}
	jobs := jobchange.VersionsOf(o.Cells)
	for key, r := range view.Records.All() {
		if key.Origin != o.Of.Origin || stackOf(r.Cell) != stackOf(o.Cells[0]) {
			continue
		}
		if isOrdered[key.Cell] {
			if r.Settled == nil {
				shared = append(shared, key.Cell)
			}
			continue
		}
		isOfOrder := slices.ContainsFunc(jobs, r.Cell.Workload.Equal) && IsAskedBy(view, o.Of, r)
		if isOfOrder && isRenewed(view, r) && hasMissed(view, o.Of.Name, r) {
			cells = append(cells, r.Cell)
			shared = append(shared, key.Cell)
		}
	}
	slices.Sort(shared)
	return cells, shared
}

// isRenewed reports whether a cell's newest measurement is under way, or has a result that still holds.
func isRenewed(view registry.View, r *registry.Record) bool {
	if r.Settled == nil {
		return true
	}
	hasOwnResult := r.Settled.Boundary.Boundary > 0 && r.Settled.Resumes == 0
	return hasOwnResult && !view.Inventory.Increases.Outdate(r)
}

func stackOf(c proto.Cell) proto.Stack {
	return proto.Stack{GPU: c.GPU, Driver: c.Driver, Torch: c.Torch, CUDA: c.CUDA}
}
