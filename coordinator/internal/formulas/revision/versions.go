package revision

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Each version of a job has groups and revisions of its own. Once it has several versions, the formula for its name
// has revisions too, under registry.AllVersionsKey. They record what was served when, so a rollback is a new revision.

// Jobs sorts groups into those that differ only in the job's version, and with allDrivers also in driver and torch.
// An import is never merged with another version, because no agent runs it.
func (b Book) Jobs(groups []registry.GroupKey, allDrivers bool) [][]registry.GroupKey {
	return lists.Group(groups, func(key registry.GroupKey) registry.GroupKey {
		switch {
		case key.Origin != proto.OriginImported:
			return registry.AllVersionsKey(b.sample(key), allDrivers)
		case allDrivers:
			return registry.AllDriversKey(b.sample(key))
		}
		return key
	})
}

// FirstAsked returns the raft index of the first sweep behind a query's formula, as variant.KeepFirst takes it.
func (b Book) FirstAsked(q Query) uint64 {
	first := uint64(math.MaxUint64)
	for _, key := range q.Groups {
		fit := b.View.Coefficients[key]
		if q.Revision > 0 || q.AsOf > 0 {
			fit = b.find(key, Query{AsOf: q.AsOf})
		}
		if fit != nil {
			first = min(first, fit.Asked)
		}
	}
	return first
}

// splitVersions sorts a job's groups by version, the one that was fitted first in front.
func (b Book) splitVersions(groups []registry.GroupKey) [][]registry.GroupKey {
	firstFit := func(key registry.GroupKey) uint64 { return b.View.Revisions(key)[0].Index }
	versions := b.Families(groups)
	slices.SortStableFunc(versions, func(x, y []registry.GroupKey) int {
		return cmp.Compare(slices.Min(lists.Map(x, firstFit)), slices.Min(lists.Map(y, firstFit)))
	})
	return versions
}

// forVersion returns the query for the groups of one version.
func (b Book) forVersion(q Query, version proto.Workload) Query {
	q.Groups = lists.Keep(q.Groups, func(key registry.GroupKey) bool {
		return b.sample(key).Group.Workload.Equal(version)
	})
	return q
}

// currentByName returns the formula that holds for every version in use, and the group whose pieces it has.
func (b Book) currentByName(q Query) (a Answer, base registry.GroupKey) {
	groups := b.openGroups(q.Groups)
	if len(groups) == 0 {
		return a, base
	}
	drivers := q.Drivers
	if drivers == nil {
		drivers = []string{groups[0].Group().Driver}
	}
	a, base = b.merge(groups, drivers, true)
	if len(a.Set) == 0 && q.Drivers == nil { // no version has a cap yet
		base = slices.MaxFunc(groups, func(x, y *lift.Group) int {
			return cmp.Compare(x.Index, y.Index)
		}).Key
		a = b.current(Query{Groups: []registry.GroupKey{base}})
	}
	if len(a.Set) == 0 {
		return a, base
	}
	// It has the number of its base's version until it gets one of its own. That version's revisions for all drivers
	// are not waited for.
	own := b.forVersion(q, b.sample(base).Group.Workload)
	own.All = false
	version := b.current(own)
	if q.Drivers != nil {
		a.Set = label(a.Set, lists.Map(a.Groups, (*lift.Group).Serve), q.Drivers)
	}
	a.Set = withRevision(a.Set, version.Set[0].Revision)
	a.Due = version.Due
	return b.numberByName(q, a), base
}

// numberByName gives a formula the number of the name's revision. A query that has no stored revisions gets the number
// of one version's formula if pinning that gives the same terms, and else 0.
func (b Book) numberByName(q Query, a Answer) Answer {
	key := registry.AllVersionsKey(a.Set[0], q.Drivers != nil)
	numbered, due := b.number(key, q.OnlyTorch, a.Set)
	isStored := !q.SomeVersions && (q.All || q.Drivers == nil)
	switch {
	case isStored:
		a.Set = numbered
		a.Due = a.Due || due
	case b.isPinnedBy(q, numbered):
		a.Set = numbered
	case !b.isPinnedBy(q, a.Set):
		a.Set = withRevision(a.Set, 0)
	}
	return a
}

// isPinnedBy reports whether the query gives a formula's terms if it is pinned to the formula's revision.
func (b Book) isPinnedBy(q Query, set formulaset.Set) bool {
	q.Revision = set[0].Revision
	q.AsOf = 0
	return q.Revision > 0 && sameTerms(b.pinned(q).Set, set)
}

// pinned returns a pinned formula: a revision of the job's name, or else of one of its versions.
func (b Book) pinned(q Query) Answer {
	stored := b.findByName(q)
	meansName := q.Revision > 0 || !q.SomeVersions
	if stored != nil && meansName && hasDrivers(stored, q, b.sample(q.Groups[0])) {
		return Answer{Set: itemsOf(stored)}
	}
	if stored != nil && q.Revision == 0 { // it is not what was asked for, but tells which version was in use
		return b.pinnedVersion(b.forVersion(q, stored.Models[0].Group.Workload))
	}
	// Up to release 0.7.0 each command line counted from 1, and the name stood for the newest.
	versions := b.splitVersions(q.Groups)
	if q.Revision == 0 {
		slices.Reverse(versions)
	}
	var none Answer
	if stored != nil {
		none.OtherDrivers = stored.Models[0].Group.Driver
	}
	for _, q.Groups = range versions {
		a := b.pinnedVersion(q)
		if len(a.Set) > 0 {
			return a
		}
		none.OtherDrivers = cmp.Or(none.OtherDrivers, a.OtherDrivers)
		none.Missing = append(none.Missing, a.Missing...)
	}
	return none
}

// findByName returns the name's revision that a query pins, or nil.
func (b Book) findByName(q Query) *registry.CoefficientSet {
	like := b.sample(q.Groups[0])
	key := registry.AllVersionsKey(like, q.Drivers != nil)
	stored := b.find(key, q)
	if stored == nil && q.OnlyTorch != "" { // the job may have had no other torch then
		stored = b.find(key, Query{Revision: q.Revision, AsOf: q.AsOf})
	}
	if stored == nil && q.Revision > 0 { // a formula for all drivers is also found under the one driver that it names
		stored = b.find(registry.AllVersionsKey(like, true), q)
	}
	if stored == nil || !slices.Contains(q.Groups, stored.Key) {
		return nil
	}
	return stored
}

// hasDrivers reports whether a revision is for the drivers of a query. like is a formula of one of its groups.
func hasDrivers(stored *registry.CoefficientSet, q Query, like proto.Coefficients) bool {
	return q.All || stored.Models[0].Group.Driver == cmp.Or(strings.Join(q.Drivers, ","), like.Group.Driver)
}

// dueByName returns the revisions that the name of a job needs. job has its groups under all drivers.
func (b Book) dueByName(job []registry.GroupKey, drivers []string) (due []registry.Revision) {
	queries := lists.Map(b.Jobs(job, false), func(groups []registry.GroupKey) Query { return Query{Groups: groups} })
	parts := b.Parts(job)
	for _, torch := range slices.Sorted(maps.Keys(parts)) {
		if drivers != nil {
			queries = append(queries, Query{Groups: parts[torch], Drivers: drivers, All: true, OnlyTorch: torch})
		}
	}
	for _, q := range queries {
		if len(b.Families(q.Groups)) > 1 {
			due = append(due, b.dueFor(q)...)
		}
	}
	return due
}

// dueFor returns the revision that a query by name needs, if any.
func (b Book) dueFor(q Query) []registry.Revision {
	a, base := b.currentByName(q)
	if len(a.Set) == 0 {
		return nil
	}
	key := registry.AllVersionsKey(a.Set[0], q.All)
	if _, due := b.number(key, q.OnlyTorch, a.Set); !due {
		return nil
	}
	revisions := b.describe(key, base, q.OnlyTorch, a.Set)
	for i := range revisions {
		revisions[i].Base = base
		revisions[i].Number = b.findVersionsNumber(q, base, a.Set)
	}
	return revisions
}

// findVersionsNumber returns the number under which the version in use has these terms already, or 0.
func (b Book) findVersionsNumber(q Query, base registry.GroupKey, set formulaset.Set) int {
	if q.All {
		base = registry.AllDriversKey(b.sample(base))
	}
	numbered, _ := b.number(base, q.OnlyTorch, set)
	if !b.isPinnedBy(q, numbered) {
		return 0
	}
	return numbered[0].Revision
}
