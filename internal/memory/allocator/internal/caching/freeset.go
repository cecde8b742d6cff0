package caching

import (
	"math"
	"math/bits"
)

// Sizes fall into bins: eight to an octave, exact below 8 KiB. The last bin also takes all
// from 8 TiB on, so that a bin's number fits a byte.
const (
	binBits  = 3
	binCount = 256
	binWords = binCount / 64
)

// binOf is the bin of a size; it never falls as the size grows.
func binOf(size int64) uint8 {
	u := uint64(size) / minBlock
	if u < 2<<binBits {
		return uint8(u)
	}
	// The exponent and the first bits of the fraction. bits.Len64 is slow on AMD's processors.
	const fractionBits, bias = 52, 1023
	return uint8(min(math.Float64bits(float64(int64(u)))>>(fractionBits-binBits)-(bias+binBits-1)<<binBits, binCount-1))
}

// freeSet is the ordered set of the free blocks of one pool and stream: by
// size, age and address, ascending (the allocator's own comparator, less its
// stream). Each bin is a list in that order, linked through the blocks, and a
// bitmap tells the bins that are not empty: a block leaves the set in constant
// time, and copying the set costs little, which the sweep lives on.
//
// Each layer of a model's weights leaves free blocks of the same sizes, so some bins are long. Requests mostly lie
// before or behind all of those, so a bin is searched from both ends.
type freeSet struct {
	head [binCount]int32
	tail [binCount]int32
	full [binWords]uint64
}

// goOn has the meter count the free blocks gone over; false where it ends the
// work. Those who go over them call nothing: they are called too often.
func (a *Allocator) goOn() bool {
	a.meter.spend(a.walked)
	a.walked = 0
	return !a.meter.over()
}

// file puts a free block into its set.
func (a *Allocator) file(id int32) {
	blocks := a.blocks
	b := &blocks[id]
	s := &a.sets[b.set]
	k := binOf(b.size)
	b.gcBase = a.calls[b.set&1]
	if s.head[k] == none {
		s.startBin(k, id, b)
		return
	}
	b.bin = k
	low := s.head[k]
	high := s.tail[k]
	for ; ; a.walked += 2 {
		front := &blocks[low]
		if b.precedes(front) {
			b.links = links{front.before, low}
			break
		}
		back := &blocks[high]
		if !b.precedes(back) {
			b.links = links{high, back.after}
			break
		}
		low = front.after
		high = back.before
	}
	if b.before == none {
		s.head[k] = id
	} else {
		blocks[b.before].after = id
	}
	if b.after == none {
		s.tail[k] = id
	} else {
		blocks[b.after].before = id
	}
}

// findInBin returns the first block of bin k that has at least this size, or none. The bin must not be empty.
func (a *Allocator) findInBin(s *freeSet, k uint8, size int64) int32 {
	blocks := a.blocks
	low := s.head[k]
	high := s.tail[k]
	for ; ; a.walked += 2 {
		if blocks[low].size >= size {
			return low
		}
		if blocks[high].size < size {
			return blocks[high].after
		}
		low = blocks[low].after
		high = blocks[high].before
	}
}

// startBin is file for a block whose bin k is empty. It leaves gcBase to the caller.
func (s *freeSet) startBin(k uint8, id int32, b *block) {
	b.before, b.after, b.bin = none, none, k
	s.head[k] = id
	s.tail[k] = id
	s.full[k/64] |= 1 << (k % 64)
}

// unfile takes a free block out of its set.
func (a *Allocator) unfile(id int32) {
	b := &a.blocks[id]
	a.sets[b.set].remove(a.blocks, b)
}

// remove is unfile in a form that the compiler inlines.
func (s *freeSet) remove(blocks []block, b *block) {
	before, after, k := b.before, b.after, b.bin
	blocks[after].before = before
	if after == none {
		s.tail[k] = before
	}
	if before != none {
		blocks[before].after = after
	} else if s.head[k] = after; after == none {
		s.full[k/64] &^= 1 << (k % 64)
	}
}

// precedes is the order of a set.
func (b *block) precedes(n *block) bool {
	if b.size != n.size {
		return b.size < n.size
	}
	return b.age < n.age || b.age == n.age && b.addr < n.addr
}

// firstFrom is the first block in bin k or above, or none.
func (s *freeSet) firstFrom(k int) int32 {
	below := uint64(1)<<(uint(k)%64) - 1
	for w := uint(k) / 64; w < binWords; w, below = w+1, 0 {
		if m := s.full[w] &^ below; m != 0 {
			return s.head[w*64+uint(bits.TrailingZeros64(m))]
		}
	}
	return none
}

// following is the block behind id in its set.
func (a *Allocator) following(id int32) int32 {
	b := &a.blocks[id]
	if b.after != none {
		return b.after
	}
	return a.sets[b.set].firstFrom(int(b.bin) + 1)
}

// all appends the blocks of a set to list, in order.
func (a *Allocator) all(s *freeSet, list []int32) []int32 {
	for id := s.firstFrom(0); id != none; id = a.following(id) {
		list = append(list, id)
	}
	a.meter.spend(len(list))
	return list
}
