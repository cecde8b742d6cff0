package plan

import (
	"iter"

	"github.com/tidwall/btree"
)

// ordered is a set that is read in order.
type ordered[T any] struct{ tree *btree.BTreeG[T] }

func newOrdered[T any](compare func(a, b T) int) ordered[T] {
	return ordered[T]{btree.NewBTreeGOptions(func(a, b T) bool { return compare(a, b) < 0 }, btree.Options{NoLocks: true})}
}

// keep puts an item in or takes it out.
func (o ordered[T]) keep(item T, in bool) {
	if in {
		o.tree.Set(item)
	} else {
		o.tree.Delete(item)
	}
}

func (o ordered[T]) len() int               { return o.tree.Len() }
func (o ordered[T]) all(yield func(T) bool) { o.tree.Scan(yield) }

func (o ordered[T]) first() T {
	item, _ := o.tree.Min()
	return item
}

func (o ordered[T]) at(index int) T {
	item, _ := o.tree.GetAt(index)
	return item
}

func (o ordered[T]) last() T {
	item, _ := o.tree.Max()
	return item
}

// each gives something of every item, in order.
func each[T, V any](o ordered[T], of func(T) V) iter.Seq[V] {
	return func(yield func(V) bool) { o.all(func(item T) bool { return yield(of(item)) }) }
}

// pending is a set of things that are to be dealt with, in any order. The zero value is
// empty.
type pending[T comparable] map[T]struct{}

func (p *pending[T]) add(item T) {
	if *p == nil {
		*p = make(pending[T])
	}
	(*p)[item] = struct{}{}
}

// take empties the set. Its map is not used again: one that was large once takes
// long to range over ever after.
func (p *pending[T]) take() pending[T] {
	all := *p
	*p = nil
	return all
}

// multiset counts values; its length is how many different ones there are.
type multiset[T comparable] map[T]int

func (m *multiset[T]) add(value T, by int) {
	if *m == nil {
		*m = make(multiset[T])
	}
	if (*m)[value] += by; (*m)[value] == 0 {
		delete(*m, value)
	}
}
