package facts

import (
	"cmp"
	"hash/fnv"
	"slices"
	"strings"
)

// Set holds facts of one table, sorted by batch size and then by length. nil is the empty set.
//
// It is a treap in which each node sums up its subtree, which library maps cannot do. So a search passes over every
// subtree that cannot have what it looks for. A sealed node never changes, so readers need no lock, and an update
// copies the sealed nodes on its path.
type Set struct {
	fact        *Fact
	priority    uint64
	left, right *Set

	// The rest is filled in when the node is sealed.
	summary  Summary
	overview Overview
	// sizeCount is how many different sizes the facts have.
	sizeCount int
	isSealed  bool
}

func compareFacts(a, b *Fact) int {
	if bySize := a.Compare(b.Size); bySize != 0 {
		return bySize
	}
	return cmp.Or(
		strings.Compare(a.envText, b.envText),
		strings.Compare(string(a.Cell.QuotaKind), string(b.Cell.QuotaKind)),
		strings.Compare(string(a.ID), string(b.ID)),
	)
}

// sortFacts sorts some cells of one table in place, and returns each once.
func sortFacts(cells []*Fact) []*Fact {
	slices.SortFunc(cells, compareFacts)
	return slices.Compact(cells)
}

// unsealed returns a node that may be changed: the node itself, or a copy if it is sealed.
func (s *Set) unsealed() *Set {
	if s.isSealed {
		return &Set{fact: s.fact, priority: s.priority, left: s.left, right: s.right}
	}
	return s
}

func (s *Set) with(f *Fact) *Set {
	hash := fnv.New64a()
	hash.Write([]byte(f.ID))
	before, after := s.split(f)
	return join(join(before, &Set{fact: f, priority: hash.Sum64()}), after)
}

func (s *Set) without(f *Fact) *Set { return join(s.split(f)) }

// split returns the facts that sort before a fact, and those that sort after it.
func (s *Set) split(f *Fact) (before, after *Set) {
	if s == nil {
		return nil, nil
	}
	order := compareFacts(f, s.fact)
	if order == 0 {
		return s.left, s.right
	}
	s = s.unsealed()
	if order < 0 {
		before, s.left = s.left.split(f)
		return before, s
	}
	s.right, after = s.right.split(f)
	return s, after
}

// join merges two sets. All facts of the first must sort before those of the second.
func join(left, right *Set) *Set {
	switch {
	case left == nil || right == nil:
		return cmp.Or(left, right)
	case left.priority > right.priority:
		left = left.unsealed()
		left.right = join(left.right, right)
		return left
	}
	right = right.unsealed()
	right.left = join(left, right.left)
	return right
}

// seal sums up the nodes that have changed. A set must be sealed before it is read.
func (s *Set) seal() *Set {
	if s == nil || s.isSealed {
		return s
	}
	left := s.left.seal()
	right := s.right.seal()
	s.summary = left.Summary().join(s.fact.summarize()).join(right.Summary())
	for _, part := range []Overview{left.Overview(), s.fact.overview, right.Overview()} {
		s.overview.add(part)
	}
	var sizes sizeCounter
	sizes.addSet(left)
	sizes.addFact(s.fact)
	sizes.addSet(right)
	s.sizeCount = sizes.count
	s.isSealed = true
	return s
}

// Summary returns the totals and extremes of the set.
func (s *Set) Summary() Summary {
	if s == nil {
		return Summary{}
	}
	return s.summary
}

// Overview returns that of all the set's facts.
func (s *Set) Overview() Overview {
	if s == nil {
		return nil
	}
	return s.overview
}

// sizeCounter counts the different sizes of the facts that are added to it in their order.
type sizeCounter struct {
	count int
	last  Size
}

func (c *sizeCounter) addFact(f *Fact) { c.add(1, f.Size, f.Size) }

func (c *sizeCounter) addSet(s *Set) {
	if s == nil {
		return
	}
	first := s
	for first.left != nil {
		first = first.left
	}
	last := s
	for last.right != nil {
		last = last.right
	}
	c.add(s.sizeCount, first.fact.Size, last.fact.Size)
}

func (c *sizeCounter) add(count int, first, last Size) {
	if c.count > 0 && first == c.last {
		count--
	}
	c.count += count
	c.last = last
}
