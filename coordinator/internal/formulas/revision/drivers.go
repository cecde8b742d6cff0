package revision

import (
	"slices"
	"sort"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A formula for all drivers has stored revisions. One for another list of drivers cannot, since there is no end of
// lists. Its number is the sum of the drivers' revisions, as that of every such formula was before release 0.7.0.

// currentShared returns the formula for several drivers, and the group whose pieces it has.
func (b Book) currentShared(q Query) (a Answer, base registry.GroupKey) {
	groups := b.openGroups(q.Groups)
	a, base = b.merge(groups, q.Drivers, true)
	if len(a.Set) == 0 {
		return a, base
	}
	var numbered []formulaset.Set
	for _, g := range groups {
		if slices.Contains(q.Drivers, g.Group().Driver) || g.Key == base {
			set, due := b.numberGroup(g)
			numbered = append(numbered, set)
			a.Due = a.Due || due
		}
	}
	a.Set = label(a.Set, numbered, q.Drivers)
	if q.All && len(a.Missing) > 0 {
		a = b.withoutEarlySizes(q, a)
	}
	key := registry.AllDriversKey(a.Set[0])
	stored, due := b.number(key, q.OnlyTorch, a.Set)
	if q.All {
		a.Set = stored
		a.Due = due
	} else if stored[0].Revision > 0 {
		a.Set = stored
	} else {
		a.Set = withRevision(a.Set, b.sumFor(q, a))
	}
	return a, base
}

// merge returns a formula that holds under each driver, and the group whose pieces it has.
func (b Book) merge(groups []*lift.Group, drivers []string, mayCut bool) (Answer, registry.GroupKey) {
	asked := lists.Map(drivers, func(version string) parts.Driver { return parts.Driver{Version: version} })
	merged := lift.Merge(b.Fleet, groups, asked, mayCut)
	if len(merged.Set) == 0 {
		return Answer{}, registry.GroupKey{}
	}
	a := Answer{Set: merged.Set, Missing: merged.Missing, Groups: merged.Groups, Versions: merged.Versions}
	return a, merged.Base.Key
}

// mergeStored is merge for some fits as they were stored.
func (b Book) mergeStored(fits []*registry.CoefficientSet, drivers []string) Answer {
	a, _ := b.merge(lists.Map(fits, func(fit *registry.CoefficientSet) *lift.Group {
		return lift.OpenAsStored(b.Fleet, b.FitOf(fit))
	}), drivers, false)
	if len(a.Set) > 0 {
		a.Set = label(a.Set, lists.Map(fits, itemsOf), drivers)
	}
	return a
}

// label returns the caps and reserves of a merged formula, with its drivers and the sum of their revisions.
func label(merged formulaset.Set, sets []formulaset.Set, drivers []string) formulaset.Set {
	merged = lists.Keep(merged, proto.Coefficients.IsLimit)
	g := merged[0].Group
	sum := 0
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
	for i := range merged {
		merged[i].Group = g
		merged[i].Revision = sum
	}
	return merged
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
			return Answer{Set: itemsOf(stored)}
		}
	}
	b = Book{b.WithoutGPUs()} // what was pinned must not follow the GPUs
	histories, moments := b.histories(q.Groups)
	if q.Revision == 0 {
		return b.mergeStored(setsAt(histories, q.AsOf), q.Drivers)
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
			return b.mergeStored(sets, q.Drivers)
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
