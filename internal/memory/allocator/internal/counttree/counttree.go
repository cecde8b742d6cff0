// Package counttree is a Fenwick tree. It finds the rank of a block among the live ones, and the block of a rank.
package counttree

import "math/bits"

// Tree is a row of counts, of which it finds sums and takes single items in logarithmic time (a Fenwick tree).
// Entry i, counted from 1, holds the sum of the i&-i counts that end there.
type Tree []int32

// New returns the tree of the given counts.
func New(counts []int32) Tree {
	t := append(Tree{0}, counts...)
	for i := 1; i < len(t); i++ {
		if parent := i + i&-i; parent < len(t) {
			t[parent] += t[i]
		}
	}
	return t
}

// SumBefore returns the sum of the counts before an index.
func (t Tree) SumBefore(index int) (sum int32) {
	for i := index; i > 0; i -= i & -i {
		sum += t[i]
	}
	return sum
}

// Decrement lowers the count at an index by one.
func (t Tree) Decrement(index int) {
	for i := index + 1; i < len(t); i += i & -i {
		t[i]--
	}
}

// Take removes the item that has rank items before it, and returns the index of its count.
func (t Tree) Take(rank int32) (index int) {
	for width := 1 << bits.Len(uint(len(t))); width > 0; width /= 2 {
		if next := index + width; next < len(t) && t[next] <= rank {
			rank -= t[next]
			index = next
		}
	}
	t.Decrement(index)
	return index
}
