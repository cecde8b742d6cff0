package revision

import (
	"slices"
	"sort"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A formula for all drivers has stored revisions. One for another list of drivers cannot, since there is no end of
// lists. Its number is the sum of the drivers' revisions, as that of every such formula was before release 0.7.0.

// currentShared returns the formula for several drivers, and the group whose pieces it has.
func (b Book) currentShared(q Query) (a Answer, base registry.GroupKey) {
	for _, key := range q.Groups {
		group := b.current(Query{Groups: []registry.GroupKey{key}, withoutDrafts: q.withoutDrafts})
		if len(group.Set) > 0 {
			a.Family = append(a.Family, group.Set)
			a.Due = a.Due || group.Due
		}
	}
	merged, base := b.merge(a.Family, q.Drivers)
	if q.All && len(merged.Set) > 0 && len(merged.Missing) > 0 {
		if finished := b.withoutEarlySizes(q, a.Family, merged.Set); finished != nil {
			merged, base = b.merge(finished, q.Drivers)
		}
	}
	if a.Set, a.Missing = merged.Set, merged.Missing; len(a.Set) == 0 {
		return Answer{Missing: a.Missing}, base
	}
	key := registry.AllDriversKey(a.Set[0])
	numbered, due := b.number(key, q.OnlyTorch, a.Set)
	if q.All && (registry.AllApplyVersion6(b.View.Members) || b.hasStored(key)) {
		a.Set, a.Due = numbered, due
	} else if numbered[0].Revision > 0 {
		a.Set = numbered
	} else {
		a.Set = withRevision(a.Set, b.sumFor(q, a))
	}
	return a, base
}

// hasStored reports whether a formula has stored revisions. A pin by raft index finds only those, so it must then wait
// for one, even while the leader can store none because a member has not announced its version.
func (b Book) hasStored(key registry.GroupKey) bool { return len(b.View.Served[key]) > 0 }

// merge returns a formula that holds under each driver, labelled with them and the sum of their revisions.
func (b Book) merge(sets []formulaset.Set, drivers []string) (a Answer, base registry.GroupKey) {
	if a.Set, a.Missing = b.MergeDrivers(sets, drivers); len(a.Set) == 0 {
		return a, base
	}
	base = registry.KeyOf(a.Set[0])
	g, sum := a.Set[0].Group, 0
	for _, set := range sets {
		if other := set[0].Group; slices.Contains(drivers, other.Driver) {
			sum += set[0].Revision
			if other.CUDA != g.CUDA {
				g.CUDA = ""
			}
			if other.Torch != g.Torch {
				g.Torch = ""
			}
		}
	}
	g.Driver = strings.Join(drivers, ",")
	for i := range a.Set {
		a.Set[i].Group, a.Set[i].Revision = g, sum
	}
	return a, base
}

// sumFor returns the sum of the drivers' revisions if that will always stand for this formula, and else 0.
func (b Book) sumFor(q Query, a Answer) int {
	q.Revision, q.AsOf = 0, 0
	groups := 0
	for _, key := range q.Groups {
		if b.View.Coefficients[key] != nil && slices.Contains(q.Drivers, b.sample(key).Group.Driver) {
			q.Revision, groups = q.Revision+b.View.Newest(key).Revision, groups+1
		}
	}
	// An estimate changes with later sweeps, and a sum under one driver's name would be taken for one of its own revisions.
	if q.Revision == 0 || len(a.Missing) > 0 || len(q.Drivers) == 1 && groups > 1 || !sameTerms(b.pinnedShared(q).Set, a.Set) {
		return 0
	}
	return q.Revision
}

func (b Book) pinnedShared(q Query) (a Answer) {
	key := registry.AllDriversKey(b.sample(q.Groups[0]))
	stored := b.find(key, q)
	if stored == nil && q.OnlyTorch != "" { // the family may have had no other torch then
		stored = b.find(key, Query{Revision: q.Revision, AsOf: q.AsOf})
	}
	if stored != nil && slices.Contains(q.Groups, stored.Key) {
		if a.OtherDrivers = stored.Models[0].Group.Driver; q.All || a.OtherDrivers == strings.Join(q.Drivers, ",") {
			return Answer{Set: stored.Items()}
		}
	}
	b = Book{b.WithoutGPUs()} // what was pinned must not follow the GPUs
	histories, moments := b.histories(q.Groups)
	if q.Revision == 0 {
		a, _ = b.merge(itemsOf(setsAt(histories, q.AsOf)), q.Drivers)
		return a
	}
	for _, index := range moments {
		sets, sum := setsAt(histories, index), 0
		var drivers []string
		for _, set := range sets {
			if driver := set.Models[0].Group.Driver; slices.Contains(q.Drivers, driver) {
				sum, drivers = sum+set.Revision, append(drivers, driver)
			}
		}
		if sum != q.Revision || q.AsOf > 0 && index > q.AsOf {
			continue
		}
		cameLater := func(key registry.GroupKey) bool {
			driver := b.sample(key).Group.Driver
			return slices.Contains(q.Drivers, driver) && !slices.Contains(drivers, driver)
		}
		if !slices.ContainsFunc(q.Groups, cameLater) {
			a, _ = b.merge(itemsOf(sets), q.Drivers)
			return a
		}
		a.OtherDrivers = strings.Join(slices.Compact(slices.Sorted(slices.Values(drivers))), ",")
	}
	return a
}

// histories returns each group's revisions, newest first, and in order the raft indexes at which any came or went.
func (b Book) histories(groups []registry.GroupKey) (histories [][]*registry.CoefficientSet, moments []uint64) {
	for _, key := range groups {
		history := slices.Collect(b.View.NewestFirst(key))
		for _, set := range history {
			moments = append(moments, set.Index, max(set.Index, set.Retracted))
		}
		histories = append(histories, history)
	}
	slices.Sort(moments)
	return histories, slices.Compact(moments)
}

func setsAt(histories [][]*registry.CoefficientSet, index uint64) (sets []*registry.CoefficientSet) {
	for _, history := range histories {
		i := sort.Search(len(history), func(i int) bool { return history[i].Index <= index })
		if i < len(history) && (history[i].Retracted == 0 || history[i].Retracted > index) {
			sets = append(sets, history[i])
		}
	}
	return sets
}

func itemsOf(stored []*registry.CoefficientSet) []formulaset.Set {
	return lists.Map(stored, func(set *registry.CoefficientSet) formulaset.Set { return set.Items() })
}
