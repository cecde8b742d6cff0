package caching

import "slices"

// Builder turns steps back into a program. A negative size is the complement of an index into sizes that come
// later; see WithSizes.
type Builder struct {
	p       Program
	live    slotList
	pending slotList
	slots   slots
	moved   int // slots, to free one from among others
}

// NewBuilder begins a program that no recording shows. It makes room for the given number of ops.
func NewBuilder(lanes []Lane, places Places, ops int) *Builder {
	return &Builder{p: Program{oomAt: -1, synthetic: true, streams: lanes, segments: places, ops: make([]op, 0, ops)}}
}

// mostMoved bounds what a builder moves: some seconds.
const mostMoved = 1 << 34

// Add appends one step; false when it names a block that does not exist.
func (b *Builder) Add(s Step, size int64) bool {
	o := op{kind: s.Kind, event: int32(len(b.p.ops)), size: size}
	list := &b.live
	switch s.Kind {
	case OpAlloc:
		o.strm = s.Arg
		o.slot = b.slots.take()
		b.live.push(o.slot)
	case OpRelease:
		o.strm = s.Arg
	case OpComplete, OpFree, OpFreeDeferred:
		if s.Kind == OpComplete {
			list = &b.pending
		}
		if s.Arg < 0 || int(s.Arg) >= list.len() {
			return false
		}
		slot, moved := list.take(int(s.Arg))
		o.slot = slot
		b.moved += moved
		if s.Kind == OpFreeDeferred {
			b.pending.push(o.slot)
		} else {
			b.slots.give(o.slot)
		}
	}
	b.p.ops = append(b.p.ops, o)
	return true
}

// Live returns how many blocks the added steps have allocated and not freed.
func (b *Builder) Live() int { return b.live.len() }

// TooCostly reports whether the added steps have taken more work than any real program should.
func (b *Builder) TooCostly() bool { return b.moved > mostMoved }

// Alloc appends an allocation on the first lane, and returns the slot by which Free names the block.
// It is for callers that know their blocks. Add does not see such a block.
func (b *Builder) Alloc(size int64) int32 {
	slot := b.slots.take()
	b.p.ops = append(b.p.ops, op{kind: OpAlloc, size: size, slot: slot, event: int32(len(b.p.ops))})
	return slot
}

// Free appends the free of a block that Alloc returned.
func (b *Builder) Free(slot int32) {
	b.slots.give(slot)
	b.p.ops = append(b.p.ops, op{kind: OpFree, slot: slot, event: int32(len(b.p.ops))})
}

// Draft returns what was built without looking for its loops, so a replay of it executes every op.
func (b *Builder) Draft() *Program {
	b.p.slots = b.slots.n
	return &b.p
}

// Program returns what was built, ready for quick replays.
func (b *Builder) Program() *Program {
	p := b.Draft()
	p.repeated = findStretches(p.ops)
	return p
}

// WithSizes returns a program that shares the ops of p, and looks up their negative sizes in the given ones.
// Only replays and sweeps understand such a program; see Unshared.
func WithSizes(p *Program, sizes []int64) *Program {
	out := *p
	out.sizes = sizes
	return &out
}

// Unshared returns the program with the sizes written into ops of its own. Only replays and sweeps can do without.
func Unshared(p *Program) *Program {
	if p == nil || p.sizes == nil {
		return p
	}
	own := *p
	own.ops, own.sizes = slices.Clone(p.ops), nil
	for i := range own.ops {
		own.ops[i].size = p.sizeOf(&own.ops[i])
	}
	return &own
}
