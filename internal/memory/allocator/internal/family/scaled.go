package family

// OnlyScales reports whether the scenarios of a size are whole recordings with scaled tensors, as for a job that loops
// over its input. They are then a rough guess, however many recordings the family has.
func (f *Family) OnlyScales(seqLen, batch int) bool {
	c := cell{seqLen, batch, 0}
	if f.sides.covers(c) {
		first, last := f.sides.SidesAt(c.size())
		return first == last && f.sides.models[first].OnlyScales(seqLen, batch)
	}
	if f.epochs.covers(c) {
		return false
	}

	runs := f.listOwned(c)
	return len(runs) > 0 && runs[0].variant.scalable > 0
}
