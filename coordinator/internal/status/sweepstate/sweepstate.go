// Package sweepstate says what the states in the registry leave open: which sweeps still wait for their formulas, and
// which cells an agent is really running. Every screen gets these from the API, so that all of them agree.
//
// Start reading at Tracker.Awaited.
package sweepstate

import (
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Tracker remembers the groups of each sweep, so that a list of sweeps need not read their cells again. The zero
// value is ready and safe for concurrent use.
type Tracker struct {
	mu     sync.Mutex // guards groups
	groups map[proto.MatrixID]sweptGroups
}

// sweptGroups are the groups of a sweep with this raft index and number of cells.
type sweptGroups struct {
	index uint64
	cells int
	keys  map[registry.GroupKey]bool
	// ended is the raft index at which its last cell settled, or 0 if that has not been seen yet.
	ended uint64
}

// Awaited returns, for each sweep, those of the formulas being fitted that it waits for. A sweep has had its formulas
// if a fit has finished after its own cells, and before those of another sweep of the same group. So it stays finished
// during the other sweep's fit.
func (t *Tracker) Awaited(v registry.View, missing []proto.MissingFormula) map[proto.MatrixID][]proto.MissingFormula {
	fitting := lists.Keep(missing, func(m proto.MissingFormula) bool { return m.Reason == proto.MissingFitting })
	if len(fitting) == 0 {
		return nil
	}
	sweeps := t.listSweeps(v)
	revisions := listRevisions(v)
	awaited := map[proto.MatrixID][]proto.MissingFormula{}
	for _, formula := range fitting {
		key := keyOf(formula.Group, formula.QuotaKind, formula.Origin)
		ends := lists.Map(sweeps[key], func(sweep *registry.Sweep) uint64 { return t.findEnd(v, sweep) })
		var lastEnd, lastFit uint64
		for _, end := range ends {
			lastEnd = max(lastEnd, end)
		}
		for _, index := range revisions[key] {
			if index < lastEnd {
				lastFit = max(lastFit, index)
			}
		}

		for i, sweep := range sweeps[key] {
			if ends[i] > lastFit {
				awaited[sweep.ID] = append(awaited[sweep.ID], formula)
			}
		}
	}
	return awaited
}

// Lacking returns the missing formulas that a sweep's status tells of: those that it waits for, and those of its
// groups that are not going to come.
func (t *Tracker) Lacking(v registry.View, id proto.MatrixID, missing []proto.MissingFormula) []proto.MissingFormula {
	own := t.groupsOf(v, v.Sweeps[id])
	missing = lists.Keep(missing, func(m proto.MissingFormula) bool {
		return own[keyOf(m.Group, m.QuotaKind, m.Origin)]
	})
	isGivenUp := func(m proto.MissingFormula) bool {
		return m.Reason != proto.MissingRunning && m.Reason != proto.MissingFitting
	}
	return slices.Concat(t.Awaited(v, missing)[id], lists.Keep(missing, isGivenUp))
}

func keyOf(g proto.Group, kind proto.QuotaKind, origin proto.Origin) registry.GroupKey {
	return registry.AnyTorchKey(proto.Coefficients{Group: g, QuotaKind: kind, Origin: origin})
}

// listSweeps returns the sweeps of each group.
func (t *Tracker) listSweeps(v registry.View) map[registry.GroupKey][]*registry.Sweep {
	sweeps := map[registry.GroupKey][]*registry.Sweep{}
	for _, sweep := range v.Sweeps {
		for key := range t.groupsOf(v, sweep) {
			sweeps[key] = append(sweeps[key], sweep)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.groups, func(id proto.MatrixID, _ sweptGroups) bool { return v.Sweeps[id] == nil })
	return sweeps
}

func (t *Tracker) groupsOf(v registry.View, sweep *registry.Sweep) map[registry.GroupKey]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, isKnown := t.groups[sweep.ID]
	if isKnown && known.index == sweep.Index && known.cells == len(sweep.Cells) {
		return known.keys
	}
	keys := map[registry.GroupKey]bool{}
	for _, id := range sweep.Cells {
		c := v.RecordOf(sweep, id).Cell
		group := proto.Group{Workload: c.Workload, GPU: c.GPU, Driver: c.Driver, ChunkSize: c.ChunkSize, Env: c.Env}
		keys[keyOf(group, c.QuotaKind, sweep.Origin)] = true
	}
	if t.groups == nil {
		t.groups = map[proto.MatrixID]sweptGroups{}
	}
	t.groups[sweep.ID] = sweptGroups{index: sweep.Index, cells: len(sweep.Cells), keys: keys}
	return keys
}

// findEnd returns the raft index at which a sweep had all of its cells, or the largest number if it still lacks one.
func (t *Tracker) findEnd(v registry.View, sweep *registry.Sweep) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, isKnown := t.groups[sweep.ID]
	if known.ended > 0 && known.ended <= v.AppliedIndex {
		return known.ended
	}

	end := sweep.Index
	for _, id := range sweep.Cells {
		settled := v.RecordOf(sweep, id).Settled
		if settled == nil {
			return math.MaxUint64
		}
		end = max(end, settled.Index)
	}

	if isKnown {
		known.ended = end
		t.groups[sweep.ID] = known
	}
	return end
}

// listRevisions returns the raft indexes of each group's revisions, without the drafts.
func listRevisions(v registry.View) map[registry.GroupKey][]uint64 {
	indexes := map[registry.GroupKey][]uint64{}
	for key, newest := range v.Coefficients {
		if len(newest.Models) == 0 {
			continue
		}
		anyTorch := registry.AnyTorchKey(newest.Models[0])
		for _, set := range v.Revisions(key) {
			if !set.IsDraft() {
				indexes[anyTorch] = append(indexes[anyTorch], set.Index)
			}
		}
	}
	return indexes
}

// MarkQueued sets Queued in those cells that the registry calls running, although none of the agents is running them.
func MarkQueued(cells []proto.CellReport, agents []proto.AgentInfo) {
	running := map[registry.Key]bool{}
	for _, agent := range agents {
		if agent.State == proto.AgentBusy || agent.State == proto.AgentDraining {
			running[registry.KeyOfTask(agent.Task)] = true
		}
	}
	for i, c := range cells {
		cells[i].Queued = c.State == proto.CellRunning && !running[registry.Key{Origin: c.Origin, Cell: c.ID}]
	}
}
