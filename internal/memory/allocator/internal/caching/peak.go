package caching

// Peak is the moment of a run at which its tensors request the most bytes. Amounts have no rounding of blocks.
type Peak struct {
	Bytes int64
	// Fixed is the part of Bytes that does not grow with the input.
	Fixed int64
	// FixedRise is by how much Fixed has risen since a tensor that grows was last allocated or freed.
	FixedRise int64
	// IsAfterWork says that a tensor that grows had been freed by then.
	IsAfterWork bool
}

// InspectPeak returns the last of a program's highest moments. grows takes the index of an op.
func InspectPeak(p *Program, grows func(op int) bool) (peak Peak) {
	type tensor struct {
		size  int64
		grows bool
	}
	var now Peak
	tensors := make([]tensor, p.slots)
	for i := range p.ops {
		o := &p.ops[i]
		var change int64
		switch o.kind {
		case OpAlloc:
			tensors[o.slot] = tensor{p.sizeOf(o), grows(i)}
			change = tensors[o.slot].size
		case OpFree, OpFreeDeferred:
			change = -tensors[o.slot].size
		default:
			continue
		}
		now.Bytes += change
		if tensors[o.slot].grows {
			now.FixedRise = 0
			now.IsAfterWork = now.IsAfterWork || change < 0
		} else {
			now.Fixed += change
			now.FixedRise = max(0, now.FixedRise+change)
		}
		if o.kind == OpAlloc && now.Bytes >= peak.Bytes {
			peak = now
		}
	}
	return peak
}

// LargestTemporary returns the bytes of the largest block that is freed while the program still allocates others.
func (p *Program) LargestTemporary() (largest int64) {
	var largestFreed int64
	sizes := make([]int64, p.slots)
	for i := range p.ops {
		switch o := &p.ops[i]; o.kind {
		case OpAlloc:
			sizes[o.slot] = p.sizeOf(o)
			largest = largestFreed
		case OpFree, OpFreeDeferred:
			largestFreed = max(largestFreed, sizes[o.slot])
		}
	}
	return largest
}
