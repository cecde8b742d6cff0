package allocator

import "math/bits"

// countTree is a row of counts, of which it finds sums and takes single items in logarithmic time (a Fenwick tree).
// Entry i, counted from 1, holds the sum of the i&-i counts that end there.
type countTree []int32

func newCountTree(counts []int32) countTree {
	t := append(countTree{0}, counts...)
	for i := 1; i < len(t); i++ {
		if parent := i + i&-i; parent < len(t) {
			t[parent] += t[i]
		}
	}
	return t
}

// sumBefore returns the sum of the counts before an index.
func (t countTree) sumBefore(index int) (sum int32) {
	for i := index; i > 0; i -= i & -i {
		sum += t[i]
	}
	return sum
}

// decrement lowers the count at an index by one.
func (t countTree) decrement(index int) {
	for i := index + 1; i < len(t); i += i & -i {
		t[i]--
	}
}

// take removes the item that has rank items before it, and returns the index of its count.
func (t countTree) take(rank int32) (index int) {
	for width := 1 << bits.Len(uint(len(t))); width > 0; width /= 2 {
		if next := index + width; next < len(t) && t[next] <= rank {
			rank -= t[next]
			index = next
		}
	}
	t.decrement(index)
	return index
}
