package rollout

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ForInstalledTorch returns the cells to run when a matrix is submitted. Where all agents
// of a GPU and driver have moved to another torch or CUDA than its results come from, its
// cells are tied to the new versions, so that they run again.
func ForInstalledTorch(v registry.View, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo) []proto.Cell {
	stacks := newStacks(origin, agents)
	perPool := map[proto.Pool]int{}
	for _, n := range stacks {
		perPool[n.stack.Pool(origin)]++
	}
	for _, n := range stacks {
		if perPool[n.stack.Pool(origin)] == 1 {
			cells, _ = tieToTorch(v, origin, cells, n.stack)
		}
	}
	return cells
}

// tieToTorch returns a copy of cells in which those of a stack's GPU and driver name its
// torch and CUDA, if one of them has a result from other versions or was tied to these
// before, or has no result and would be predicted from such a result. Otherwise it returns cells as they are,
// and false.
func tieToTorch(v registry.View, origin proto.Origin, cells []proto.Cell, on proto.Stack) ([]proto.Cell, bool) {
	tied, upgraded := slices.Clone(cells), false
	var unswept []proto.Cell
	for i, c := range cells {
		isOnStack := c.GPU == on.GPU && c.Driver == on.Driver
		if on.Torch == "" || !isOnStack || !c.Workload.UsesAgentsTorch() {
			continue
		}
		tied[i].Torch, tied[i].CUDA = on.Torch, on.CUDA
		known := v.Records.Get(registry.Key{Origin: origin, Cell: c.ID()})
		upgraded = upgraded || ranOnOtherTorch(known, on) ||
			v.Records.Get(registry.Key{Origin: origin, Cell: tied[i].ID()}) != nil
		if known == nil || (known.Settled != nil && !jobchange.HasResult(known)) {
			unswept = append(unswept, c)
		}
	}
	if !upgraded && !haveFamilyOnOtherTorch(v, origin, unswept, on) {
		return cells, false
	}
	return tied, true
}

// haveFamilyOnOtherTorch reports whether some cells would share recordings with one that ran before the GPUs of a stack
// got their torch.
func haveFamilyOnOtherTorch(v registry.View, origin proto.Origin, cells []proto.Cell, on proto.Stack) bool {
	if len(cells) == 0 {
		return false
	}
	familyOf := func(c proto.Cell) registry.FamilyKey { return registry.FamiliesOf(origin, c)[0] }
	listFamilies := sync.OnceValue(func() map[registry.FamilyKey]bool {
		families := map[registry.FamilyKey]bool{}
		for _, c := range cells {
			families[familyOf(c)] = true
		}
		return families
	})
	judgeGPUs := sync.OnceValue(func() inventory.Verdicts { return inventory.Judge(v) })
	for key, r := range v.Records.All() {
		isOnStack := key.Origin == origin && r.Cell.GPU == on.GPU && r.Cell.Driver == on.Driver
		if !isOnStack || !ranOnOtherTorch(r, on) || !listFamilies()[familyOf(r.Cell)] {
			continue
		}
		if judgeGPUs().WouldChangeTorch(origin, r.Cell, r.Group().Torch) {
			return true
		}
	}
	return false
}

// ranOnOtherTorch reports whether a record has settled on runs of which one had another
// torch or CUDA than a stack. The record may be nil.
func ranOnOtherTorch(rec *registry.Record, on proto.Stack) bool {
	return rec != nil && rec.Settled != nil && slices.ContainsFunc(rec.Runs, func(run registry.Run) bool {
		verdict := run.Outcome.Verdict()
		decided := verdict == proto.VerdictPass || verdict == proto.VerdictFail
		return decided && run.Stack.Torch != "" && (run.Stack.Torch != on.Torch || run.Stack.CUDA != on.CUDA)
	})
}

// TieNewVersion ties the cells of a job's new version to a torch, if the agents of their GPU model and driver have
// several and only those with one have this version. An agent with a rare torch takes no other cells.
func TieNewVersion(v registry.View, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo) []proto.Cell {
	canTie := func(c proto.Cell) bool { return c.Torch == "" && c.Workload.UsesAgentsTorch() }
	stacks := map[proto.Pool]proto.Stack{}
	for _, ofJob := range jobchange.GroupByJob(cells) {
		c := ofJob[0]
		pool := proto.PoolOf(origin, c.GPU, c.Driver)
		if c.Workload.JobVersion() != "" && canTie(c) && stacks[pool] == (proto.Stack{}) {
			stacks[pool] = findOnlyTorch(v, origin, c, agents)
		}
	}
	cells = slices.Clone(cells)
	for i, c := range cells {
		if len(stacks) > 0 && canTie(c) { // also those of other jobs, or the sweep would be of two stacks
			stack := stacks[proto.PoolOf(origin, c.GPU, c.Driver)]
			cells[i].Torch = stack.Torch
			cells[i].CUDA = stack.CUDA
		}
	}
	return cells
}

// findOnlyTorch returns the stack that TieNewVersion ties a cell to, or the zero value.
func findOnlyTorch(v registry.View, origin proto.Origin, c proto.Cell, agents []proto.AgentInfo) proto.Stack {
	if v.Records.Get(registry.Key{Origin: origin, Cell: c.ID()}) != nil {
		return proto.Stack{}
	}
	all := map[proto.Stack]bool{}
	withVersion := map[proto.Stack]bool{}
	for _, a := range agents {
		if a.Stack.Pool(a.Origin) != proto.PoolOf(origin, c.GPU, c.Driver) {
			continue
		}
		torch := proto.Stack{Torch: a.Stack.Torch, CUDA: a.Stack.CUDA}
		all[torch] = true
		if jobchange.Installed(v, a, c.Workload).Workload.Equal(c.Workload) {
			withVersion[torch] = true
		}
	}
	if len(all) < 2 || len(withVersion) != 1 {
		return proto.Stack{}
	}
	return slices.Collect(maps.Keys(withVersion))[0]
}
