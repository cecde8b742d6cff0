package facts

import (
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// The ways to read a Set. None of them looks at more than a few paths of its tree for each fact that it returns, and
// for each batch size at which it finds none.

// From returns the lengths or batch sizes from one on.
func From(n int) proto.Range { return proto.Range{n, math.MaxInt} }

// Only returns the range of one length or batch size.
func Only(n int) proto.Range { return proto.Range{n, n} }

// Everywhere returns the domain of all sizes.
func Everywhere() proto.Domain { return proto.Domain{SeqLen: From(1), Batch: From(1)} }

func overlaps(a, b proto.Domain) bool {
	meet := func(a, b proto.Range) bool { return a[0] <= b[1] && a[1] >= b[0] }
	return meet(a.SeqLen, b.SeqLen) && meet(a.Batch, b.Batch)
}

func liesWithin(inner, outer proto.Domain) bool {
	return outer.Contains(inner.SeqLen[0], inner.Batch[0]) && outer.Contains(inner.SeqLen[1], inner.Batch[1])
}

// Filter selects facts from a set.
type Filter struct {
	proto.Domain
	// Test, unless it is nil, keeps only the cells whose traits pass it.
	Test func(*Traits) bool
	// AtMost, unless it is 0, keeps only the results whose boundary is at most this.
	AtMost proto.Bytes
	// Backward begins with the largest size.
	Backward bool

	// isDone, unless it is nil, reports whether the caller has lost interest in all sizes of a domain.
	isDone func(proto.Domain) bool
}

// meets reports whether some facts can match, given their sizes, their lowest boundary and their traits.
func (f *Filter) meets(sizes proto.Domain, least proto.Bytes, cells Overview) bool {
	isLowEnough := f.AtMost == 0 || (least > 0 && least <= f.AtMost)
	if !isLowEnough || !overlaps(sizes, f.Domain) {
		return false
	}
	if f.Test != nil && !f.meetsTest(cells) {
		return false
	}
	return f.isDone == nil || !f.isDone(sizes)
}

func (f *Filter) meetsTest(cells Overview) bool {
	for i := range cells {
		if overlaps(cells[i].sizes, f.Domain) && f.Test(cells[i].traits) {
			return true
		}
	}
	return false
}

// Select iterates over the facts that match a filter.
func (s *Set) Select(filter Filter) iter.Seq[*Fact] {
	return func(yield func(*Fact) bool) { s.walk(&filter, yield) }
}

// Find returns the first fact that matches a filter, or nil.
func (s *Set) Find(filter Filter) *Fact { return firstOf(s.Select(filter)) }

// All iterates over all facts, the smallest size first. A question should not need to.
func (s *Set) All() iter.Seq[*Fact] { return s.Select(Filter{Domain: Everywhere()}) }

// Backward iterates over all facts, the largest size first.
func (s *Set) Backward() iter.Seq[*Fact] {
	return s.Select(Filter{Domain: Everywhere(), Backward: true})
}

// At returns the facts of one size.
func (s *Set) At(size Size) []*Fact { return slices.Collect(s.Select(Filter{Domain: size.Domain()})) }

// walk returns false once yield has.
func (s *Set) walk(filter *Filter, yield func(*Fact) bool) bool {
	if s == nil || !filter.meets(s.summary.Domain, s.summary.LeastBoundary, s.overview) {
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
	f := s.visit()
	if filter.meets(f.Domain(), f.Boundary(), f.overview) && !yield(f) {
		return false
	}
	return second.walk(filter, yield)
}

// visit returns the node's own fact; see Index.Visits.
func (s *Set) visit() *Fact {
	if s.fact.visits != nil {
		s.fact.visits.Add(1)
	}
	return s.fact
}

// selectSizes iterates over the different sizes of the facts in a domain that pass a test. That may be nil.
func (s *Set) selectSizes(d proto.Domain, test func(*Traits) bool) iter.Seq[Size] {
	return func(yield func(Size) bool) {
		var last proto.Domain
		isLast := func(sizes proto.Domain) bool { return sizes == last }
		for f := range s.Select(Filter{Domain: d, Test: test, isDone: isLast}) {
			last = f.Domain()
			if !yield(f.Size) {
				return
			}
		}
	}
}

// listCorners returns a few sizes of the facts in a domain that pass a test. formulaset.Between gives the same for
// these as for all.
func (s *Set) listCorners(d proto.Domain, test func(*Traits) bool) (corners []Size) {
	shorter := Filter{Domain: d, Test: test}
	for f := s.Find(shorter); f != nil; f = s.Find(shorter) {
		corners = append(corners, f.Size)
		shorter.SeqLen[1] = f.SeqLen - 1
	}
	longer := Filter{Domain: d, Test: test, Backward: true}
	for f := s.Find(longer); f != nil; f = s.Find(longer) {
		corners = append(corners, f.Size)
		longer.SeqLen[0] = f.SeqLen + 1
	}
	return corners
}

// divide passes on the facts of a domain in their order: as whole subtrees where it can, and otherwise one by one.
func (s *Set) divide(d proto.Domain, whole func(*Set), single func(*Fact)) {
	switch {
	case s == nil || !overlaps(s.summary.Domain, d):
	case liesWithin(s.summary.Domain, d):
		whole(s)
	default:
		s.left.divide(d, whole, single)
		if f := s.visit(); d.Contains(f.SeqLen, f.Batch) {
			single(f)
		}
		s.right.divide(d, whole, single)
	}
}

// OverviewOf returns that of the facts in a domain.
func (s *Set) OverviewOf(d proto.Domain) (o Overview) {
	s.divide(d, func(part *Set) { o.add(part.overview) }, func(f *Fact) { o.add(f.overview) })
	return o
}

// hasEverySize reports whether each size of a domain has a fact.
func (s *Set) hasEverySize(d proto.Domain) bool {
	if s == nil || formulaset.Area(d) > float64(s.sizeCount) {
		return false
	}
	if isFullGrid := formulaset.Area(s.summary.Domain) == float64(s.sizeCount); isFullGrid {
		return liesWithin(d, s.summary.Domain)
	}
	isFull := func(d proto.Domain) bool {
		var sizes sizeCounter
		s.divide(d, sizes.addSet, sizes.addFact)
		return float64(sizes.count) == formulaset.Area(d)
	}
	firstRow := proto.Domain{SeqLen: d.SeqLen, Batch: Only(d.Batch[0])} // which is quicker, and mostly enough
	return isFull(firstRow) && isFull(d)
}
