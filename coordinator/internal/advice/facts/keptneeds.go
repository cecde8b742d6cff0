package facts

import (
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A formula holds for many sizes, so it has to know at which of them runs have needed more. Only a look at each can
// tell. So the index keeps the result of each such search, and the next one looks only at the sizes that have changed.

// mostSearches is how many an index keeps. A group has one for its high runs, and one for each piece and pinned piece.
const mostSearches = 1 << 15

// search selects the needs in a domain that pass a test.
type search struct {
	// name must differ for different tests.
	name   string
	domain proto.Domain
	// test may read only the cells of the need's own size.
	test func(Need) bool
}

// searchKey has all that a search depends on, besides the cells of each size.
type searchKey struct {
	name   string
	domain proto.Domain
	// tables has the ids of those whose runs count.
	tables string
	settingsKey
	torch                          string
	newestTorch                    string
	hasOwnTorch, hasSeveralTorches bool
	// models has the digests of the job's memory models.
	models string
	// The rest is zero unless the job has results for a whole process, from which that memory is taken away.
	mostOutside  proto.Bytes
	knowsOutside bool
}

// keptSearch is the result of a search.
type keptSearch struct {
	mu sync.Mutex // guards the rest
	// versions are those of the tables that it has read. It is nil before the first search.
	versions []int
	needs    []Need
}

// NeedsAbove returns the needs of the sizes at which a cap, or a reserve without its context, is too low. It leaves out
// the sizes that do not fit the card. The smallest size comes first, and the caller must not change the list.
func (k *Knowledge) NeedsAbove(piece proto.Coefficients) []Need {
	context := formulaset.Context(piece)
	return k.find(search{name: nameTerms(piece), domain: piece.Domain, test: func(n Need) bool {
		return n.AtLeast() > piece.Bytes(n.SeqLen, n.Batch)-context && k.isKnown(n)
	}})
}

// nameTerms returns a text that differs for pieces with different terms.
func nameTerms(piece proto.Coefficients) string {
	var name []byte
	for _, t := range piece.Terms {
		name = fmt.Appendf(name, "%q%b ", t.Name, t.Value)
	}
	return string(name)
}

// find returns the needs that a search selects, the smallest size first.
func (k *Knowledge) find(s search) []Need {
	tables, areAll := k.listTables()
	if !areAll || k.Cells == nil {
		return lists.Keep(k.listNeedsIn(s.domain), s.test)
	}
	start := func() (*keptSearch, int, error) { return &keptSearch{}, 0, nil }
	kept, _ := k.reader.Index.searches.Load(k.keyOf(s, tables), cache.Limit{Values: mostSearches}, start)
	kept.mu.Lock()
	defer kept.mu.Unlock()
	changed, isKnown := listChanges(tables, kept.versions, s.domain)
	switch {
	case !isKnown:
		kept.needs = lists.Keep(k.listNeedsIn(s.domain), s.test)
	case len(changed) > 0:
		kept.needs = k.searchAgain(s, kept.needs, changed)
	}
	kept.versions = lists.Map(tables, func(t *Table) int { return t.version })
	return kept.needs
}

func (k *Knowledge) keyOf(s search, tables []*Table) searchKey {
	key := searchKey{
		name:              s.name,
		domain:            s.domain,
		tables:            fmt.Sprint(lists.Map(tables, func(t *Table) int { return t.changes.id })),
		settingsKey:       settingsKey{k.env, k.Kind},
		torch:             k.Torch,
		newestTorch:       k.runsUnder(),
		hasOwnTorch:       k.HasOwnTorch,
		hasSeveralTorches: k.hasSeveralTorches,
		models:            fmt.Sprint(k.models()),
	}
	if k.own.Overview().Any(func(t *Traits) bool { return t.kind != proto.QuotaAllocator }) {
		key.mostOutside = k.Summary.Outside.Most
		key.knowsOutside = k.Summary.Outside.IsKnown()
	}
	return key
}

// listChanges returns the sizes of a domain at which some tables differ from other versions, the smallest first.
func listChanges(tables []*Table, versions []int, d proto.Domain) (changed []Size, isKnown bool) {
	if versions == nil {
		return nil, false
	}
	for i, t := range tables {
		sizes, isKnown := t.changes.between(t.version, versions[i])
		if !isKnown {
			return nil, false
		}
		changed = append(changed, lists.Keep(sizes, func(s Size) bool { return d.Contains(s.SeqLen, s.Batch) })...)
	}
	return sortSizes(changed), true
}

// searchAgain returns the result of a search, given an earlier one and the sorted sizes that have changed since.
func (k *Knowledge) searchAgain(s search, earlier []Need, changed []Size) []Need {
	needs := lists.Keep(earlier, func(n Need) bool {
		_, hasChanged := slices.BinarySearchFunc(changed, n.Size, Size.Compare)
		return !hasChanged
	})
	needs = append(needs, lists.Keep(lists.Map(changed, k.NeedAt), s.test)...)
	slices.SortFunc(needs, func(a, b Need) int { return a.Compare(b.Size) })
	return needs
}
