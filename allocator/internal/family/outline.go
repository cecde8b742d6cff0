package allocator

import "iter"

// negligibleShare is the share of a job's peak below which the order of its small tensors is ignored. They lie in a
// pool of their own, whose fragmentation is then left to the margins. The share is chosen, not measured.
const negligibleShare = 0.04

// outline is what a program's boundary depends on.
type outline struct {
	// hash is that of the steps up to the last allocation, without those of a negligible small pool.
	hash uint64
	// smallSegments is how many segments the small tensors fill at their peak.
	smallSegments int64
}

// DistinctScenarios is Scenarios without those that need the same as an earlier one. Many differ only in
// small temporary tensors, or in what is freed when the job ends. The programs are only for replays and sweeps.
func (f *Family) DistinctScenarios(seqLen, batch, chunk int) iter.Seq2[*Program, error] {
	return func(yield func(*Program, error) bool) {
		var previous *Program // it is outlined only if another follows
		seen := map[outline]bool{}
		for program, err := range f.sharedScenarios(seqLen, batch, chunk) {
			if previous != nil && err == nil {
				if len(seen) == 0 {
					seen[previous.outline()] = true
				}
				o := program.outline()
				if seen[o] {
					continue
				}
				seen[o] = true
			}
			if previous = program; !yield(program, err) {
				return
			}
		}
	}
}

func (p *Program) outline() outline {
	const prime = 0x9e3779b97f4a7c15
	type tensor struct {
		size int64
		pool int    // 0 is the small one
		name uint64 // the hash of its pool when it was allocated, since slot numbers are shared by the pools
	}
	ops := p.ops
	for len(ops) > 0 && ops[len(ops)-1].kind == opFree {
		ops = ops[:len(ops)-1]
	}
	tensors := make([]tensor, p.slots)
	var hash [2]uint64
	var live, peak [2]int64
	for i := range ops {
		o, t := &ops[i], tensor{pool: 1}
		switch o.kind {
		case opAlloc, opWorkspace:
			if t.size = upTo(p.sizeOf(o), minBlock); t.size <= smallSize {
				t.pool = 0
			}
			t.name = hash[t.pool]
			if tensors[o.slot] = t; o.kind == opAlloc {
				live[t.pool] += t.size
				peak[t.pool] = max(peak[t.pool], live[t.pool])
			}
		case opFree, opComplete:
			t = tensors[o.slot]
			live[t.pool] -= t.size
		case opFreeDeferred:
			t = tensors[o.slot]
		}
		h := (hash[t.pool]^uint64(t.size)^uint64(o.kind)^uint64(o.strm)<<48)*prime + t.name
		hash[t.pool] = h ^ h>>29
	}
	if float64(peak[0]) > negligibleShare*float64(peak[1]) {
		hash[1] = hash[1]*prime + hash[0]
	}
	return outline{hash[1], upTo(peak[0], smallSegment) / smallSegment}
}
