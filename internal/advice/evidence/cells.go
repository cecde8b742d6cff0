package evidence

import (
	"cmp"
	"hash/fnv"
	"iter"
	"math"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cells is a set of measurement records, sorted by batch size and then by length. It is a treap in which each node
// summarizes its subtree, which library maps cannot do. nil is the empty set. Sealed nodes are immutable, so readers
// need no lock; an update copies the sealed nodes on its path.
type cells struct {
	record      *registry.Record
	priority    uint64
	left, right *cells
	sum         summary
	sealed      bool
}

func compareRecords(a, b *registry.Record) int {
	x, y := &a.Cell, &b.Cell
	if c := cmp.Or(x.Batch-y.Batch, x.SeqLen-y.SeqLen); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(proto.EnvString(x.Env), proto.EnvString(y.Env)), cmp.Compare(x.QuotaKind, y.QuotaKind), cmp.Compare(a.Key.Cell, b.Key.Cell))
}

// unsealed returns a node that may be changed: the node itself, or a copy if it is sealed.
func (c *cells) unsealed() *cells {
	if c.sealed {
		return &cells{record: c.record, priority: c.priority, left: c.left, right: c.right}
	}
	return c
}

// with inserts a record, and returns the new root.
func (c *cells) with(r *registry.Record) *cells {
	h := fnv.New64a()
	h.Write([]byte(r.Key.Cell))
	before, after := c.split(r)
	return joined(joined(before, &cells{record: r, priority: h.Sum64()}), after)
}

func (c *cells) without(r *registry.Record) *cells { return joined(c.split(r)) }

// split returns the records that sort before a record, and those that sort after it.
func (c *cells) split(r *registry.Record) (before, after *cells) {
	if c == nil {
		return nil, nil
	}
	order := compareRecords(r, c.record)
	if order == 0 {
		return c.left, c.right
	}
	if c = c.unsealed(); order < 0 {
		before, c.left = c.left.split(r)
		return before, c
	}
	c.right, after = c.right.split(r)
	return c, after
}

// joined merges two trees. All entries of left must sort before all entries of right.
func joined(left, right *cells) *cells {
	switch {
	case left == nil || right == nil:
		return cmp.Or(left, right)
	case left.priority > right.priority:
		left = left.unsealed()
		left.right = joined(left.right, right)
		return left
	}
	right = right.unsealed()
	right.left = joined(left, right.left)
	return right
}

// seal computes the summaries of the nodes that have changed, and marks them as read-only. A tree must be sealed before
// it is searched.
func (c *cells) seal() *cells {
	if c != nil && !c.sealed {
		c.sum, c.sealed = c.left.seal().summary().and(summaryOf(c.record)).and(c.right.seal().summary()), true
	}
	return c
}

func (c *cells) summary() summary {
	if c == nil {
		return summary{}
	}
	return c.sum
}

// selection is a filter that picks measurement records by ranges of length and batch size.
type selection struct {
	proto.Domain
	// atMost, if set, keeps only finished measurements that need at most this much memory. The caller may lower the value
	// while iterating.
	atMost   *proto.Bytes
	backward bool
}

func from(n int) proto.Range { return proto.Range{n, math.MaxInt} }

func only(n int) proto.Range { return proto.Range{n, n} }

func everywhere() selection { return selection{Domain: proto.Domain{SeqLen: from(0), Batch: from(0)}} }

func atSize(seqLen, batch int) selection {
	return selection{Domain: proto.Domain{SeqLen: only(seqLen), Batch: only(batch)}}
}

// meets reports whether any record in a subtree can match the filter, given the subtree's ranges of length and batch
// size, and its lowest memory need.
func (s *selection) meets(d proto.Domain, least proto.Bytes) bool {
	return d.SeqLen[0] <= s.SeqLen[1] && d.SeqLen[1] >= s.SeqLen[0] && d.Batch[0] <= s.Batch[1] && d.Batch[1] >= s.Batch[0] &&
		(s.atMost == nil || least > 0 && least <= *s.atMost)
}

// in iterates over the records that match a filter, sorted by batch size and then by length.
func (c *cells) in(s selection) iter.Seq[*registry.Record] {
	return func(yield func(*registry.Record) bool) { c.walk(&s, yield) }
}

// walk calls yield for each selected record in the subtree. It returns false once yield has returned false.
func (c *cells) walk(s *selection, yield func(*registry.Record) bool) bool {
	if c == nil || !s.meets(c.sum.domain, c.sum.least) {
		return true
	}
	first, second := c.left, c.right
	if s.backward {
		first, second = second, first
	}
	return first.walk(s, yield) &&
		(!s.meets(atSize(c.record.Cell.SeqLen, c.record.Cell.Batch).Domain, boundaryOf(c.record)) || yield(c.record)) &&
		second.walk(s, yield)
}
