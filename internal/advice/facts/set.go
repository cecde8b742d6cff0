package facts

import (
	"cmp"
	"hash/fnv"
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Set holds facts, sorted by batch size and then by length. nil is the empty set.
//
// It is a treap in which each node summarizes its subtree, which library maps cannot do. A sealed node never changes,
// so readers need no lock, and an update copies the sealed nodes on its path.
type Set struct {
	fact        *Fact
	priority    uint64
	left, right *Set
	summary     Summary
	isSealed    bool
}

func compareFacts(a, b *Fact) int {
	if bySize := a.Compare(b.Size); bySize != 0 {
		return bySize
	}
	return cmp.Or(
		cmp.Compare(proto.EnvString(a.Cell.Env), proto.EnvString(b.Cell.Env)),
		cmp.Compare(a.Cell.QuotaKind, b.Cell.QuotaKind),
		cmp.Compare(a.ID, b.ID),
	)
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

// seal works out the summaries of the nodes that have changed. A set must be sealed before it is read.
func (s *Set) seal() *Set {
	if s != nil && !s.isSealed {
		s.summary = s.left.seal().Summary().join(s.fact.summarize()).join(s.right.seal().Summary())
		s.isSealed = true
	}
	return s
}

// Summary returns the totals and extremes of the set.
func (s *Set) Summary() Summary {
	if s == nil {
		return Summary{}
	}
	return s.summary
}

// From returns the lengths or batch sizes from one on.
func From(n int) proto.Range { return proto.Range{n, math.MaxInt} }

// Only returns the range of one length or batch size.
func Only(n int) proto.Range { return proto.Range{n, n} }

// Everywhere returns the domain of all sizes.
func Everywhere() proto.Domain { return proto.Domain{SeqLen: From(1), Batch: From(1)} }

// Filter selects facts from a set.
type Filter struct {
	proto.Domain
	// AtMost, unless it is 0, keeps only the results whose boundary is at most this.
	AtMost proto.Bytes
	// Backward begins with the largest size.
	Backward bool
}

// meets reports whether some facts can match, given their sizes and their lowest boundary.
func (f *Filter) meets(sizes proto.Domain, least proto.Bytes) bool {
	overlaps := func(a, b proto.Range) bool { return a[0] <= b[1] && a[1] >= b[0] }
	isLowEnough := f.AtMost == 0 || (least > 0 && least <= f.AtMost)
	return isLowEnough && overlaps(sizes.SeqLen, f.SeqLen) && overlaps(sizes.Batch, f.Batch)
}

// Select iterates over the facts that match a filter.
func (s *Set) Select(filter Filter) iter.Seq[*Fact] {
	return func(yield func(*Fact) bool) { s.walk(&filter, yield) }
}

// In iterates over the facts in a domain, the smallest size first.
func (s *Set) In(d proto.Domain) iter.Seq[*Fact] { return s.Select(Filter{Domain: d}) }

// All iterates over all facts, the smallest size first.
func (s *Set) All() iter.Seq[*Fact] { return s.In(Everywhere()) }

// Backward iterates over all facts, the largest size first.
func (s *Set) Backward() iter.Seq[*Fact] {
	return s.Select(Filter{Domain: Everywhere(), Backward: true})
}

// At returns the facts of one size.
func (s *Set) At(size Size) []*Fact { return slices.Collect(s.In(size.Domain())) }

// walk returns false once yield has.
func (s *Set) walk(filter *Filter, yield func(*Fact) bool) bool {
	if s == nil || !filter.meets(s.summary.Domain, s.summary.LeastBoundary) {
		return true
	}
	first := s.left
	second := s.right
	if filter.Backward {
		first, second = second, first
	}
	if !first.walk(filter, yield) {
		return false
	}
	if filter.meets(s.fact.Domain(), s.fact.Boundary()) && !yield(s.fact) {
		return false
	}
	return second.walk(filter, yield)
}
