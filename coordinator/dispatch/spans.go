package dispatch

import (
	"cmp"
	"context"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// An agent forks a user's job only between two sizes at which it has compared a fork with a fresh run. Where several
// agents share a sweep, each gets at most one of its ends. So tasks name both, and say whether to expect the other's
// comparison from another agent.

// spans has one for each set of cells that differ only in their size, for as long as any of them lacks its result.
type spans map[registry.Key]*span

// span describes all cells of its set that have been waiting since it began.
type span struct {
	smallest, largest proto.Cell
	cells, waiting    int
	// isPublished says that one of its tasks has been.
	isPublished bool
}

func keyWithoutSize(origin proto.Origin, cell proto.Cell) registry.Key {
	cell.SeqLen, cell.Batch = 0, 0
	return registry.Key{Origin: origin, Cell: cell.ID()}
}

// isWaiting reports whether a record is a matrix's cell of a user's own job, and has no result yet.
func isWaiting(r *registry.Record) bool {
	return r != nil && r.Settled == nil && !r.IsCheck() && r.Cell.Workload.IsUsersOwn()
}

func compareTokens(a, b proto.Cell) int {
	return cmp.Or(cmp.Compare(a.SeqLen*a.Batch, b.SeqLen*b.Batch), cmp.Compare(a.SeqLen, b.SeqLen))
}

// note takes a change of a record. Either may be nil.
func (all spans) note(before, after *registry.Record) {
	if isWaiting(before) == isWaiting(after) {
		return
	}
	r := cmp.Or(after, before)
	key := keyWithoutSize(r.Key.Origin, r.Cell)
	if all[key] == nil {
		all[key] = &span{smallest: r.Cell, largest: r.Cell}
	}
	s := all[key]
	if isWaiting(before) {
		if s.waiting--; s.waiting == 0 {
			delete(all, key)
		}
		return
	}
	s.waiting++
	s.cells++
	if compareTokens(r.Cell, s.smallest) < 0 {
		s.smallest = r.Cell
	}
	if compareTokens(r.Cell, s.largest) > 0 {
		s.largest = r.Cell
	}
}

// addSpans sets Span and IsShared in the tasks of users' jobs.
func (t *Term) addSpans(ctx context.Context, tasks []proto.Task) {
	// A sweep is often submitted right after its agents have started, and its first tasks decide which of them compare.
	if t.windows.spans.markPublished(tasks) {
		t.auditAgents(ctx)
	}
	for i, task := range tasks {
		if task.Cell.Workload.IsUsersOwn() {
			agents := t.agents.Load().byPool[task.Pool()]
			tasks[i].Span = t.windows.spans.find(task, agents)
			tasks[i].IsShared = agents > 1 && tasks[i].Span != proto.Domain{}
		}
	}
}

// markPublished reports whether one of some tasks is the first of its span.
func (all spans) markPublished(tasks []proto.Task) (hasFirst bool) {
	for _, task := range tasks {
		if !task.Cell.Workload.IsUsersOwn() {
			continue
		}
		if s := all[keyWithoutSize(task.Origin, task.Cell)]; s != nil && !s.isPublished {
			s.isPublished = true
			hasFirst = true
		}
	}
	return hasFirst
}

// find returns the Span of a task whose pool has so many agents. It is zero unless there are more cells than agents,
// since an agent that gets only a few runs would gain nothing by extra ones.
func (all spans) find(task proto.Task, agents int) proto.Domain {
	s := all[keyWithoutSize(task.Origin, task.Cell)]
	if s == nil || s.cells <= agents {
		return proto.Domain{}
	}
	return proto.Domain{
		SeqLen: proto.Range{s.smallest.SeqLen, s.largest.SeqLen},
		Batch:  proto.Range{s.smallest.Batch, s.largest.Batch},
	}
}
