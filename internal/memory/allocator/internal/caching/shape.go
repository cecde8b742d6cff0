package caching

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/counttree"

// Step is an operation without its size, named so that it reads the same in
// every run of a program: an allocation by its stream, a free by how many live
// blocks were allocated after the one it frees, a completion likewise among the
// deferred frees. Slots and addresses would differ from one turn of a loop to
// the next.
type Step struct {
	Kind OpKind
	Arg  int32
}

// ShapeOf gives the steps of a compiled trace, and the size of each (0 for all
// but allocations).
func ShapeOf(p *Program) ([]Step, []int64) {
	steps := make([]Step, len(p.ops))
	sizes := make([]int64, len(p.ops))
	live, pending := newRanks(p.slots), newRanks(p.slots)
	for i := range p.ops {
		o := &p.ops[i]
		steps[i].Kind = o.kind
		switch o.kind {
		case OpAlloc:
			live.add(o.slot)
			steps[i].Arg = o.strm
			sizes[i] = o.size
		case OpFree, OpFreeDeferred:
			steps[i].Arg = live.takeOut(o.slot)
			if o.kind == OpFreeDeferred {
				pending.add(o.slot)
			}
		case OpRelease:
			steps[i].Arg = o.strm
		case OpComplete:
			steps[i].Arg = pending.takeOut(o.slot)
		}
	}
	return steps, sizes
}

// ranks are slots in the order in which they came; each leaves at the price of a
// logarithm, wherever it stands.
type ranks struct {
	at   []int32        // by slot, its place in tree
	tree counttree.Tree // 1 for each slot that has not left
	n    int32          // slots that have not left
}

func newRanks(slots int) *ranks { return &ranks{at: make([]int32, slots), tree: counttree.New(nil)} }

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
	behind := r.n - r.tree.SumBefore(at)
	r.tree.Decrement(at - 1)
	r.at[slot] = 0
	r.n--
	return behind
}
