package rollout

import (
	"maps"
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

// markCompletions sets IsFirst where a catch-up has only added a stack that a matrix has lacked from its start, and to
// which no GPU has gone from the other side. Its answers for all GPUs were never trusted without that stack.
func (b *bases) markCompletions(v registry.View, all []Comparison) {
	type matrixName struct {
		origin proto.Origin
		name   string
	}
	firstSweeps := map[matrixName]*registry.Sweep{}
	for _, s := range slices.Backward(b.inOrder(v)) {
		firstSweeps[matrixName{s.Origin, s.Name}] = s
	}
	for i, c := range all {
		s := v.Sweeps[c.After]
		isOtherStack := c.From.GPU == c.To.GPU && !c.isOld(c.To) && jobChangeOf(s) == nil
		if s.CatchUp == nil || !isOtherStack || b.gpus.count(s.Origin, c.isOld, c.isNew) > 0 {
			continue
		}
		first := firstSweeps[matrixName{s.Origin, s.Name}]
		isLacking := !slices.ContainsFunc(slices.Collect(maps.Keys(b.cells(v, first))), func(on proto.Stack) bool {
			return c.isNew(sweptWith(v, first, on))
		})
		// The sweep that is first now may have followed others that were removed.
		wasByHand := first.CatchUp == nil && Trigger(first) == nil
		all[i].IsFirst = wasByHand && isLacking && wasInUseBefore(v, first, c.isNew)
	}
}

// wasInUseBefore reports whether some GPU is known to have had a kind of stack since before a sweep.
func wasInUseBefore(v registry.View, s *registry.Sweep, isWanted stackFilter) bool {
	for _, gpu := range v.Inventory.GPUs {
		cameWithIt := gpu.From == (proto.Stack{}) && gpu.FirstSeen.Before(s.Submitted)
		wasCheckedWithIt := gpu.IsCurrent(gpu.Check) && gpu.Check.Index < s.Index
		hasIt := gpu.Origin == s.Origin && isWanted(gpu.Stack)
		if hasIt && (cameWithIt || wasCheckedWithIt) {
			return true
		}
	}
	return false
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
