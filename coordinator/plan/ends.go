package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// An agent forks a user's job only at sizes between two at which forked and fresh runs have agreed, and makes both
// kinds of run at any other. If it gets the smallest and the largest size first, those are the only fresh ones.

// putEndsFirst moves the recordings of each cohort's smallest and largest cells to the front. All else keeps its order.
func (p *Planner) putEndsFirst(requests []registry.IssueRequest) {
	recorded := map[*cohort][]*memo{}
	for _, r := range requests {
		m := p.cells[r.Key]
		isOfMatrix := !m.record.IsCheck() && m.record.Recheck == nil
		if r.Kind == proto.TaskRecord && isOfMatrix && m.record.Cell.Workload.IsUsersOwn() {
			recorded[m.cohort] = append(recorded[m.cohort], m)
		}
	}
	const smallest, largest = -2, -1 // and 0 for the others
	rank := map[registry.Key]int{}
	for _, cells := range recorded {
		for _, m := range listEnds(cells, 1) {
			rank[m.key] = largest
		}
		for _, m := range listEnds(cells, -1) {
			rank[m.key] = smallest
		}
	}
	slices.SortStableFunc(requests, func(a, b registry.IssueRequest) int { return rank[a.Key] - rank[b.Key] })
}

// listEnds returns the cells that no other exceeds (1) or undercuts (-1) in both length and batch size. A whole grid
// has one at each end. It sorts the cells.
func listEnds(cells []*memo, sign int) (ends []*memo) {
	sizeOf := func(m *memo) formulaset.Size {
		return formulaset.Size{SeqLen: sign * m.record.Cell.SeqLen, Batch: sign * m.record.Cell.Batch}
	}
	slices.SortStableFunc(cells, func(a, b *memo) int {
		return cmp.Or(sizeOf(b).SeqLen-sizeOf(a).SeqLen, sizeOf(b).Batch-sizeOf(a).Batch)
	})
	for _, m := range cells {
		if len(ends) == 0 || sizeOf(m).Batch > sizeOf(ends[len(ends)-1]).Batch {
			ends = append(ends, m)
		}
	}
	return ends
}
