package rollout

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// movesNoAnswer reports whether a sweep's comparison of two of its own drivers concerns no answer that anybody had
// before, as in a job's first sweep. An answer moves if an earlier sweep has its cell under the old driver alone.
func movesNoAnswer(v registry.View, s *registry.Sweep, from, to proto.Stack) bool {
	isEarlier := func(id proto.MatrixID) bool { return v.Sweeps[id].Index < s.Index && !v.Sweeps[id].Cancelled }
	hadOld := map[proto.CellID]bool{}
	hadNew := map[proto.CellID]bool{}
	for _, id := range s.Cells {
		r := v.Records.Get(registry.Key{Origin: s.Origin, Cell: id})
		if r.Cell.GPU != to.GPU || !slices.ContainsFunc(r.Sweeps, isEarlier) {
			continue
		}
		switch r.Cell.Driver {
		case from.Driver:
			hadOld[placeOf(r.Cell)] = true
		case to.Driver:
			hadNew[placeOf(r.Cell)] = true
		}
	}
	for place := range hadOld {
		if !hadNew[place] {
			return false
		}
	}
	return true
}

// placeOf returns what a cell has in common with its twins on other stacks, and in other versions of its job.
func placeOf(c proto.Cell) proto.CellID {
	c.GPU = ""
	c.Driver = ""
	c.Torch = ""
	c.CUDA = ""
	c.Workload = c.Workload.WithoutVersion()
	return c.ID()
}
