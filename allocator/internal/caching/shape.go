package allocator

// step is an operation without its size, named so that it reads the same in
// every run of a program: an allocation by its stream, a free by how many live
// blocks were allocated after the one it frees, a completion likewise among the
// deferred frees. Slots and addresses would differ from one turn of a loop to
// the next.
type step struct {
	kind opKind
	arg  int32
}

// shapeOf gives the steps of a compiled trace, and the size of each (0 for all
// but allocations).
func shapeOf(p *Program) ([]step, []int64) {
	steps, sizes := make([]step, len(p.ops)), make([]int64, len(p.ops))
	live, pending := newRanks(p.slots), newRanks(p.slots)
	for i := range p.ops {
		o := &p.ops[i]
		steps[i].kind = o.kind
		switch o.kind {
		case opAlloc:
			live.add(o.slot)
			steps[i].arg, sizes[i] = o.strm, o.size
		case opFree, opFreeDeferred:
			steps[i].arg = live.takeOut(o.slot)
			if o.kind == opFreeDeferred {
				pending.add(o.slot)
			}
		case opRelease:
			steps[i].arg = o.strm
		case opComplete:
			steps[i].arg = pending.takeOut(o.slot)
		}
	}
	return steps, sizes
}

// ranks are slots in the order in which they came; each leaves at the price of a
// logarithm, wherever it stands.
type ranks struct {
	at   []int32   // by slot, its place in tree
	tree countTree // 1 for each slot that has not left
	n    int32     // slots that have not left
}

func newRanks(slots int) *ranks { return &ranks{at: make([]int32, slots), tree: newCountTree(nil)} }

func (r *ranks) add(slot int32) {
	i := int32(len(r.tree))
	count := int32(1)
	for j := i - 1; j > i-i&-i; j -= j & -j {
		count += r.tree[j]
	}
	r.tree = append(r.tree, count)
	r.at[slot] = i
	r.n++
}

// takeOut removes a slot and returns how many stood behind it.
func (r *ranks) takeOut(slot int32) int32 {
	at := int(r.at[slot])
	if at == 0 {
		panic("allocator: a compiled trace frees a slot that is not live")
	}
	behind := r.n - r.tree.sumBefore(at)
	r.tree.decrement(at - 1)
	r.at[slot] = 0
	r.n--
	return behind
}

// builder turns steps back into a program.
type builder struct {
	p       Program
	live    slotList
	pending slotList
	slots   slots
	moved   int // slots, to free one from among others
}

// mostMoved bounds what a builder moves: some seconds.
const mostMoved = 1 << 34

// add appends one step; false when it names a block that does not exist.
func (b *builder) add(s step, size int64) bool {
	o := op{kind: s.kind, event: int32(len(b.p.ops)), size: size}
	list := &b.live
	switch s.kind {
	case opAlloc:
		o.strm = s.arg
		o.slot = b.slots.take()
		b.live.push(o.slot)
	case opRelease:
		o.strm = s.arg
	case opComplete, opFree, opFreeDeferred:
		if s.kind == opComplete {
			list = &b.pending
		}
		if s.arg < 0 || int(s.arg) >= list.len() {
			return false
		}
		slot, moved := list.take(int(s.arg))
		o.slot = slot
		b.moved += moved
		if s.kind == opFreeDeferred {
			b.pending.push(o.slot)
		} else {
			b.slots.give(o.slot)
		}
	}
	b.p.ops = append(b.p.ops, o)
	return true
}

// program is what was built.
func (b *builder) program() *Program {
	b.p.slots = b.slots.n
	b.p.repeated = findStretches(b.p.ops)
	return &b.p
}
