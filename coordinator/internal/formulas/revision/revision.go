// Package revision decides which number a served formula has, what a pinned number stands for, and whether that is too
// low by now. An answer gets a number only if pinning that number returns its terms; until then its revision is 0.
// The package reads one view of the registry, and stores nothing.
//
// Start reading at Book.Read, then Book.Due.
package revision

import (
	"cmp"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Book has the formulas of one view. They depend on nothing else, so the leader and every reader arrive at the same.
// It serves one goroutine.
type Book struct{ *parts.Fleet }

// Open returns the book of a view. The index may be nil.
func Open(view registry.View, index *quota.Index) Book {
	agents := func() []proto.AgentInfo {
		return inventory.List(view, inventory.LastOnline(view), nil, view.AppliedTime)
	}
	fleet := (*recommend.Index)(cmp.Or(index, &quota.Index{})).Open(view).Fleet
	fleet.Now = view.AppliedTime
	fleet.Agents = sync.OnceValue(agents)
	return Book{fleet}
}

// Query asks for one formula.
type Query struct {
	// Groups differ only in the job's version and, with Drivers, in driver and torch.
	Groups []registry.GroupKey
	// SomeVersions says that the request named a command line or version, so Groups may lack others.
	SomeVersions bool
	// Drivers are those under which the formula must hold. All means that they were asked for as "all".
	Drivers []string
	All     bool
	// OnlyTorch is set with All if Groups has only those of one torch version, and the family has others.
	OnlyTorch string
	// Revision and AsOf pin the formula, unless they are 0.
	Revision int
	AsOf     uint64
}

// Answer is a formula. Its Set is empty if there is none.
type Answer struct {
	Set     formulaset.Set
	Missing []proto.MissingFormula
	// Groups are those that answer for the query today, even if it is pinned.
	Groups []*lift.Group
	// Versions says that the formula covers several versions of the job. It may have no message.
	Versions warning.Warning
	// Due means that the leader has yet to store this formula as a revision.
	Due bool
	// Newest is what the query of a pinned formula gives without its pin. It is empty if that has been withdrawn.
	Newest formulaset.Set
	// OtherDrivers are those that a revision was for, if it was not found because they are not the query's.
	OtherDrivers string
}

// Read answers a query.
func (b Book) Read(q Query) Answer {
	if q.Revision == 0 && q.AsOf == 0 {
		return b.newest(q)
	}
	a := b.pinned(q)
	if len(a.Set) > 0 {
		newest := b.newest(q)
		a.Newest = newest.Set
		a.Groups = newest.Groups
		a.Due = newest.Due
		a.Set = a.judgePin(b.View.Inventory.Increases)
	}
	return a
}

// newest returns what a query gives without a pin.
func (b Book) newest(q Query) Answer {
	if len(b.Families(q.Groups)) > 1 {
		a, _ := b.currentByName(q)
		return a
	}
	return b.current(q)
}

// pinnedVersion returns a pinned formula of one version of a job.
func (b Book) pinnedVersion(q Query) Answer {
	if q.Drivers != nil {
		return b.pinnedShared(q)
	}
	return Answer{Set: b.pinnedGroup(q)}
}

// current returns the present formula of one version of a job.
func (b Book) current(q Query) (a Answer) {
	if q.Drivers == nil {
		a.Groups = b.openGroups(q.Groups[:1])
		if len(a.Groups) > 0 {
			a.Set, a.Due = b.numberGroup(a.Groups[0])
		}
		return a
	}
	a, _ = b.currentShared(q)
	return a
}

// openGroups returns those of some groups that have a fit.
func (b Book) openGroups(keys []registry.GroupKey) (groups []*lift.Group) {
	for _, key := range keys {
		if fit := b.View.Coefficients[key]; fit != nil {
			groups = append(groups, parts.Remember(b.Fleet, parts.MemoKey{"group", key}, func() *lift.Group {
				return lift.Open(b.Fleet, b.FitOf(fit))
			}))
		}
	}
	return groups
}

func (b Book) numberGroup(g *lift.Group) (numbered formulaset.Set, due bool) {
	return b.number(g.Key, "", g.Serve())
}

// itemsOf returns a stored revision as answers show it.
func itemsOf(stored *registry.CoefficientSet) formulaset.Set {
	shown := *stored
	shown.Models = lists.Map(stored.Models, formulaset.WithoutNeeds)
	return shown.Items()
}

func (b Book) pinnedGroup(q Query) formulaset.Set {
	key := q.Groups[0]
	if set := b.find(key, q); set != nil {
		return itemsOf(set)
	}
	// A formula for all drivers is also found under the one driver that it names.
	like := b.sample(key)
	if set := b.find(registry.AllDriversKey(like), q); q.Revision > 0 && set != nil && set.Key == key &&
		set.Models[0].Group.Driver == like.Group.Driver {
		return itemsOf(set)
	}
	return nil
}

// find returns a key's revision with the query's number, or else its newest. It must have existed, and not have been
// withdrawn, at the query's raft index. The result is nil if there is none.
func (b Book) find(key registry.GroupKey, q Query) *registry.CoefficientSet {
	for set := range b.View.NewestFirst(key) {
		if (set.Revision == q.Revision || q.Revision == 0 && set.OnlyTorch == q.OnlyTorch) && (q.AsOf == 0 || set.Index <= q.AsOf) {
			if set.Retracted > 0 && set.Retracted <= q.AsOf {
				break
			}
			return set
		}
	}
	return nil
}

// sample returns any formula of a group that has or had some.
func (b Book) sample(key registry.GroupKey) proto.Coefficients {
	return b.View.Revisions(key)[0].Models[0]
}

// Families sorts groups into those that differ only in driver and torch.
func (b Book) Families(groups []registry.GroupKey) [][]registry.GroupKey {
	return lists.Group(groups, func(key registry.GroupKey) registry.GroupKey { return registry.AllDriversKey(b.sample(key)) })
}

// mostReturns is how often one formula gets a new number. After that it is served under its last one, so that a GPU
// that keeps changing back and forth cannot fill the registry.
const mostReturns = 4

// number gives a formula the newest number that a key has for it, or 0, and reports whether it needs a new one.
func (b Book) number(key registry.GroupKey, onlyTorch string, set formulaset.Set) (numbered formulaset.Set, due bool) {
	var newest *registry.CoefficientSet
	number, times := 0, 0
	for stored := range b.View.NewestFirst(key) {
		if stored.OnlyTorch != onlyTorch {
			continue
		}
		// Only a formula for all drivers can have another verdict without a fit of its own.
		same := sameTerms(stored.Models, set)
		if same && stored.Key != key {
			same = slices.EqualFunc(stored.Items(), set, sameVerdict)
		}
		if newest == nil && same {
			return withRevision(set, stored.Revision), false
		}
		if newest == nil {
			newest = stored
		}
		if same {
			number, times = max(number, stored.Revision), times+1
		}
	}
	// The highest of them is stored last all the same, because as_of finds that one.
	isHighest := newest != nil && formulaset.Set(newest.Models).Lack(set) > 0 && set.Lack(newest.Models) == 0
	return withRevision(set, number), times < mostReturns || isHighest
}

func withRevision(set formulaset.Set, revision int) formulaset.Set {
	set = slices.Clone(set)
	for i := range set {
		set[i].Revision = revision
	}
	return set
}

func sameTerms(a, b []proto.Coefficients) bool {
	return slices.EqualFunc(a, b, func(x, y proto.Coefficients) bool {
		return x.Target == y.Target && x.Domain == y.Domain && x.Group.Driver == y.Group.Driver && x.Group.Torch == y.Group.Torch &&
			slices.EqualFunc(x.Terms, y.Terms, func(s, t proto.Term) bool { return s.Name == t.Name && s.Value == t.Value })
	})
}

func sameVerdict(x, y proto.Coefficients) bool {
	return x.Checked.Passed() == y.Checked.Passed() && formulaset.IsDraft(x) == formulaset.IsDraft(y)
}

func sameChecks(x, y proto.Coefficients) bool {
	return x.Checked == y.Checked || x.Checked != nil && y.Checked != nil && *x.Checked == *y.Checked
}
