package caching

// PeakReserved returns the most that the allocator has held.
func (a *Allocator) PeakReserved() int64 { return a.stats.ReservedPeak }

// Pinned returns what the allocator would still hold if it gave every unused segment back. It counts all pages of
// expandable segments.
func (a *Allocator) Pinned() int64 {
	pinned := a.stats.Reserved
	a.scratch = a.listCached(0, a.listCached(1, a.scratch[:0]))
	for _, id := range a.scratch {
		if b := &a.blocks[id]; b.whole() {
			pinned -= b.size
		}
	}
	return pinned
}
