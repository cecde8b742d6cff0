package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// CheckedGroup is a group whose check runs a sweep pays for.
type CheckedGroup struct {
	Workload string
	// Sizes is how many of the group's sizes the sweep pays for, and Unswept how many others its check runs may have.
	Sizes, Unswept int
	// Limit is the most check runs that the sweep or an earlier one allows the group.
	Limit int
}

// CheckedGroups returns the groups whose check runs follow a sweep's cells. The caller must not change them.
func (t *Tally) CheckedGroups(v View, sweep *Sweep) []CheckedGroup {
	t.mu.Lock()
	defer t.mu.Unlock()
	counted := t.ofLocked(v, sweep)
	if counted.checked == nil {
		counted.checked = v.listCheckedGroups(sweep)
	}
	return counted.checked
}

func (v View) listCheckedGroups(sweep *Sweep) []CheckedGroup {
	groups := []CheckedGroup{}
	if sweep.Search.Checks == 0 {
		return groups
	}
	paysInstead := func(id proto.MatrixID) bool {
		other := v.Sweeps[id]
		isEarlier := other != nil && other.Index < sweep.Index
		return isEarlier && !other.Cancelled && other.Search.Checks >= sweep.Search.Checks
	}
	isPaidFor := func(r *Record) bool { return !slices.ContainsFunc(r.Sweeps, paysInstead) }
	records := lists.Map(sweep.Cells, func(id proto.CellID) *Record { return v.RecordOf(sweep, id) })
	for _, group := range lists.Group(records, AwaitedGroupOf) {
		sizes := len(lists.Keep(group, isPaidFor))
		if sizes == 0 {
			continue
		}
		unswept := countUnswept(group)
		limit := v.findCheckLimit(sweep, group[0])
		if unswept < limit { // check runs cover the job's other sweeps too
			unswept = max(unswept, v.countFittedSizes(AwaitedGroupOf(group[0]))-len(group))
		}
		groups = append(groups, CheckedGroup{group[0].Cell.Workload.Name, sizes, unswept, limit})
	}
	return groups
}

// findCheckLimit returns the Limit of a record's group. Its check runs serve all of its sweeps.
func (v View) findCheckLimit(sweep *Sweep, like *Record) int {
	group := AwaitedGroupOf(like)
	limit := sweep.Search.Checks
	for _, other := range v.Sweeps {
		isInGroup := func(id proto.CellID) bool {
			r := v.RecordOf(other, id)
			return r.Cell.Workload.Name == like.Cell.Workload.Name && AwaitedGroupOf(r) == group
		}
		allowsMore := other.Index < sweep.Index && !other.Cancelled && other.Search.Checks > limit
		if allowsMore && slices.ContainsFunc(other.Cells, isInGroup) {
			limit = other.Search.Checks
		}
	}
	return limit
}

// countFittedSizes returns how many sizes the widest formula of a group has, under any version of torch.
func (v View) countFittedSizes(awaited GroupKey) (most int) {
	for _, set := range v.Coefficients {
		if len(set.Models) == 0 || AnyTorchKey(set.Models[0]) != awaited {
			continue
		}
		for _, model := range set.Models {
			d := model.Domain
			most = max(most, (d.SeqLen[1]-d.SeqLen[0]+1)*(d.Batch[1]-d.Batch[0]+1))
		}
	}
	return most
}

func countUnswept(group []*Record) int {
	lengths := lists.Map(group, func(r *Record) int { return r.Cell.SeqLen })
	batches := lists.Map(group, func(r *Record) int { return r.Cell.Batch })
	width := func(values []int) int { return slices.Max(values) - slices.Min(values) + 1 }
	return max(0, width(lengths)*width(batches)-len(group))
}
