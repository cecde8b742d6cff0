package caching

// The memory models read a program through these functions. They are not methods, because Program is public.

// LanesOf returns the lanes that the steps of a program name by number.
func LanesOf(p *Program) []Lane { return p.streams }

// RanOutOfMemory reports whether the program's recording ends in a refused allocation.
func RanOutOfMemory(p *Program) bool { return p.oomAt >= 0 }

// CountOps returns how many ops, or steps, a program has.
func CountOps(p *Program) int { return len(p.ops) }

// SizeIndex returns the index at which an op looks up its size. It is negative if the op has a size of its own.
func SizeIndex(p *Program, op int) int64 { return ^p.ops[op].size }

// FreedAt is, by allocation, the op that frees it; the number of ops where none does.
func FreedAt(p *Program) []int32 { return findEnds(p, OpFreeDeferred) }

// ReusableAt is FreedAt, except that a block which another stream still uses ends when that stream has passed.
func ReusableAt(p *Program) []int32 { return findEnds(p, OpComplete) }

// findEnds returns, by allocation, the op that is either its plain free or of the given kind.
func findEnds(p *Program, ofDeferred OpKind) []int32 {
	out, by := make([]int32, len(p.ops)), make([]int, p.slots)
	for i, o := range p.ops {
		switch o.kind {
		case OpAlloc:
			by[o.slot], out[i] = i, int32(len(p.ops))
		case OpFree, ofDeferred:
			out[by[o.slot]] = int32(i)
		}
	}
	return out
}

// negligibleShare is the share of a job's peak below which the order of its small tensors is ignored. They lie in a
// pool of their own, whose fragmentation is then left to the margins. The share is chosen, not measured.
const negligibleShare = 0.04

// Fingerprint is what a program's boundary depends on.
type Fingerprint struct {
	// hash is that of the steps up to the last allocation, without those of a negligible small pool.
	hash uint64
	// smallSegments is how many segments the small tensors fill at their peak.
	smallSegments int64
}

// FingerprintOf returns a value that is equal for programs that need the same.
func FingerprintOf(p *Program) Fingerprint {
	const prime = 0x9e3779b97f4a7c15
	type tensor struct {
		size int64
		pool int    // 0 is the small one
		name uint64 // the hash of its pool when it was allocated, since slot numbers are shared by the pools
	}
	ops := p.ops
	for len(ops) > 0 && ops[len(ops)-1].kind == OpFree {
		ops = ops[:len(ops)-1]
	}
	tensors := make([]tensor, p.slots)
	var hash [2]uint64
	var live, peak [2]int64
	for i := range ops {
		o, t := &ops[i], tensor{pool: 1}
		switch o.kind {
		case OpAlloc, OpWorkspace:
			t.size = upTo(p.sizeOf(o), minBlock)
			if t.size <= SmallSize {
				t.pool = 0
			}
			t.name = hash[t.pool]
			tensors[o.slot] = t
			if o.kind == OpAlloc {
				live[t.pool] += t.size
				peak[t.pool] = max(peak[t.pool], live[t.pool])
			}
		case OpFree, OpComplete:
			t = tensors[o.slot]
			live[t.pool] -= t.size
		case OpFreeDeferred:
			t = tensors[o.slot]
		}
		h := (hash[t.pool]^uint64(t.size)^uint64(o.kind)^uint64(o.strm)<<48)*prime + t.name
		hash[t.pool] = h ^ h>>29
	}
	if float64(peak[0]) > negligibleShare*float64(peak[1]) {
		hash[1] = hash[1]*prime + hash[0]
	}
	return Fingerprint{hash[1], upTo(peak[0], smallSegment) / smallSegment}
}
