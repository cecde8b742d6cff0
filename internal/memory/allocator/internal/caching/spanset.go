package caching

import "github.com/tidwall/btree"

// spanSet holds ranges of addresses that do not overlap. Its zero value holds none.
type spanSet struct {
	sizes btree.Map[uint64, int64] // by address
}

// last returns the highest span that begins at or below an address; ok is false without one.
func (s *spanSet) last(addr uint64) (found span, ok bool) {
	s.sizes.Descend(addr, func(addr uint64, size int64) bool {
		found, ok = span{addr, size}, true
		return false
	})
	return found, ok
}

// place adds a span; false when another lies there.
func (s *spanSet) place(x span) bool {
	if y, ok := s.last(x.end() - 1); ok && y.end() > x.addr {
		return false
	}
	s.sizes.Set(x.addr, x.size)
	return true
}

// take removes the span that begins at an address, if there is one.
func (s *spanSet) take(addr uint64) { s.sizes.Delete(addr) }

// cover adds a range, part of which may be covered already: over is whether it
// was. What touches becomes one.
func (s *spanSet) cover(x span) (over bool) {
	whole := x
	for y, ok := s.last(x.end()); ok && y.end() >= x.addr; y, ok = s.last(x.end()) {
		over = over || y.addr < x.end() && y.end() > x.addr
		low, high := min(whole.addr, y.addr), max(whole.end(), y.end())
		whole = span{low, int64(high - low)}
		s.take(y.addr)
	}
	s.sizes.Set(whole.addr, whole.size)
	return over
}

// FindOverlap returns the first event that allocates bytes which are in use, or -1. No
// allocator does that, whatever its rules.
func FindOverlap(events []Event) int {
	var live spanSet
	for i, e := range events {
		switch {
		case e.Action == Alloc && !live.place(span{e.Addr, e.Size}):
			return i
		case e.Action == FreeRequested:
			live.take(e.Addr)
		}
	}
	return -1
}
