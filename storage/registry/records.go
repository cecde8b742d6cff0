package registry

import (
	"iter"
	"slices"
	"sync/atomic"
)

// Records are a view's records by their keys. A value never changes: With gives
// another one, which shares all but one path of a hash trie with it. So a view costs
// no copy, and Since finds what differs between two without a look at the rest,
// which the immutable maps of benbjohnson and hashicorp have no method for. The
// zero value is empty.
type Records struct {
	root  *node
	count int
	reads *atomic.Int64 // see Counting
}

// node is a branch, with children, or a leaf, with records in the order of their
// keys. nil is an empty leaf.
type node struct {
	children *[1 << branchBits]*node
	records  []*Record
}

const (
	branchBits = 4
	leafSize   = 8
	maxDepth   = 64 / branchBits // the hash is used up there, and a leaf grows instead
)

// hashOf is FNV-1a of the cell's id: the same on every node.
func hashOf(key Key) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(key.Cell) {
		h = (h ^ uint64(key.Cell[i])) * 1099511628211
	}
	return h ^ h>>32
}

func branchOf(hash uint64, depth int) uint64 {
	return hash >> (depth * branchBits) % (1 << branchBits)
}

// Len is how many there are.
func (rs Records) Len() int { return rs.count }

// Get is the record of a key; nil for none.
func (rs Records) Get(key Key) *Record {
	rs.read()
	return rs.root.find(key, 0)
}

// All gives every record, in an order that depends on the keys alone.
func (rs Records) All() iter.Seq2[Key, *Record] {
	return func(yield func(Key, *Record) bool) {
		rs.root.each(func(r *Record) bool {
			rs.read()
			return yield(r.Key, r)
		})
	}
}

// With is rs with these records, in the place of those with the same keys. Many at once cost far less than one by one.
func (rs Records) With(records ...*Record) Records {
	var added int
	rs.root, added = rs.root.withAll(records, 0)
	rs.count += added
	return rs
}

// Without is rs without the record of a key.
func (rs Records) Without(key Key) Records {
	if rs.root.find(key, 0) != nil {
		rs.root = rs.root.without(key, hashOf(key), 0)
		rs.count--
	}
	return rs
}

// Since gives each record that is another one than in old, as it was there and as
// it is here; nil where it is missing. That holds for any two. Where one came of
// the other, it takes time by their difference alone.
func (rs Records) Since(old Records) iter.Seq2[*Record, *Record] {
	return func(yield func(before, after *Record) bool) {
		differences(old.root, rs.root, 0, func(before, after *Record) bool {
			rs.read()
			return yield(before, after)
		})
	}
}

// Counting is rs, adding one to reads for each record that it gives: the measure of
// a reader's work that no other load on the machine changes.
func (rs Records) Counting(reads *atomic.Int64) Records {
	rs.reads = reads
	return rs
}

func (rs Records) read() {
	if rs.reads != nil {
		rs.reads.Add(1)
	}
}

func (n *node) branches() bool { return n != nil && n.children != nil }

func (n *node) find(key Key, depth int) *Record {
	if n.branches() { // Since mostly asks leaves, which need no hash
		for hash := hashOf(key); n.branches(); depth++ {
			n = n.children[branchOf(hash, depth)]
		}
	}
	if n != nil {
		for _, r := range n.records {
			if r.Key == key {
				return r
			}
		}
	}
	return nil
}

// each reports whether yield took all.
func (n *node) each(yield func(*Record) bool) bool {
	if n.branches() {
		return !slices.ContainsFunc(n.children[:], func(child *node) bool { return !child.each(yield) })
	}
	return n == nil || !slices.ContainsFunc(n.records, func(r *Record) bool { return !yield(r) })
}

// withAll is with for many records. It copies each branch once, and not once for each record.
func (n *node) withAll(records []*Record, depth int) (next *node, added int) {
	// A leaf takes them one by one, until it has become a branch.
	for len(records) == 1 || (len(records) > 0 && !n.branches()) {
		var isNew bool
		n, isNew = n.with(records[0], hashOf(records[0].Key), depth)
		if isNew {
			added++
		}
		records = records[1:]
	}
	if len(records) == 0 {
		return n, added
	}

	var parts [1 << branchBits][]*Record
	for _, r := range records {
		at := branchOf(hashOf(r.Key), depth)
		parts[at] = append(parts[at], r)
	}
	children := *n.children
	for at, part := range parts {
		var more int
		children[at], more = children[at].withAll(part, depth+1)
		added += more
	}
	return &node{children: &children}, added
}

func (n *node) with(r *Record, hash uint64, depth int) (next *node, added bool) {
	if n == nil {
		return &node{records: []*Record{r}}, true
	}
	if n.branches() {
		children, at := *n.children, branchOf(hash, depth)
		children[at], added = children[at].with(r, hash, depth+1)
		return &node{children: &children}, added
	}
	at, found := slices.BinarySearchFunc(n.records, r, func(a, b *Record) int { return a.Key.Compare(b.Key) })
	if found {
		next = &node{records: slices.Clone(n.records)}
		next.records[at] = r
		return next, false
	}
	records := slices.Concat(n.records[:at], []*Record{r}, n.records[at:])
	if len(records) <= leafSize || depth == maxDepth {
		return &node{records: records}, true
	}
	next = &node{children: new([1 << branchBits]*node)}
	for _, r := range records {
		next, _ = next.with(r, hashOf(r.Key), depth)
	}
	return next, true
}

// without removes a key that is there. A branch that gets small becomes a leaf again, so
// that the order of All depends on the keys alone.
func (n *node) without(key Key, hash uint64, depth int) *node {
	if !n.branches() {
		return &node{records: slices.DeleteFunc(slices.Clone(n.records), func(r *Record) bool { return r.Key == key })}
	}
	children, at := *n.children, branchOf(hash, depth)
	children[at] = children[at].without(key, hash, depth+1)
	next := &node{children: &children}
	var records []*Record
	if !next.each(func(r *Record) bool { records = append(records, r); return len(records) <= leafSize }) {
		return next
	}
	slices.SortFunc(records, func(a, b *Record) int { return a.Key.Compare(b.Key) })
	return &node{records: records}
}

// differences reports whether yield took all.
func differences(old, now *node, depth int, yield func(before, after *Record) bool) bool {
	if old == now {
		return true
	}
	if old.branches() && now.branches() {
		for i, child := range now.children {
			if !differences(old.children[i], child, depth+1, yield) {
				return false
			}
		}
		return true
	}
	return now.each(func(after *Record) bool {
		before := old.find(after.Key, depth)
		return before == after || yield(before, after)
	}) && old.each(func(before *Record) bool {
		return now.find(before.Key, depth) != nil || yield(before, nil)
	})
}
