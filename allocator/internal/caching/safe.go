package caching

import "slices"

// findSafeLimit returns a limit from which on the program is proven to pass, or noQuota if there is no proof.
// shared is a checkpoint of the replay without a limit.
//
// With expandable segments and max_split_size_mb the cache grows until it meets any limit, so nearly every quota has
// a path of its own. But a request fails only after a flush, which unmaps every page that no live block touches. All
// high limits share the path up to the checkpoint, so the pages of the blocks before it are known. Each later block
// is charged the most pages that it could touch, wherever it lies.
func (b *sweeps) findSafeLimit(shared *replay) int64 {
	settings := &b.o.Settings
	fillsAnyCap := settings.Expandable && settings.MaxSplit > 0
	alwaysFlushes := !settings.NoRetry && !slices.ContainsFunc(b.p.streams, Lane.Private)
	if !b.o.SkipSafe || !fillsAnyCap || !alwaysFlushes {
		return noQuota
	}
	b.meter.spend(len(b.p.ops))
	return max(shared.a.gate.passed, shared.mostAfterFlush())
}

// mostAfterFlush returns an upper bound of what any later request needs in all, once the cache has been flushed.
func (r *replay) mostAfterFlush() int64 {
	a := r.a
	pages := pageCount{allocator: a, users: map[pageID]int{}}
	isPlaced := r.p.liveSlots(r.at)
	for slot, placed := range isPlaced {
		if placed {
			pages.count(r.live[slot], 1)
		}
	}
	charged := make([]int64, r.p.slots)
	var later, most int64
	for i := r.at; i < len(r.p.ops); i++ {
		switch o := &r.p.ops[i]; o.kind {
		case OpAlloc, OpWorkspace:
			size := a.set.round(r.p.sizeOf(o))
			page := a.set.largeSegment()
			if size <= SmallSize {
				page = smallSegment
			}
			most = max(most, pages.bytes+later+upTo(a.set.ask(size), page))
			if o.kind == OpAlloc {
				// A remainder below minBlock is not split off, and the block may begin anywhere in a page.
				charged[o.slot] = upTo(size+minBlock, page) + page
				later += charged[o.slot]
			}
		case OpFree, OpFreeDeferred: // a flush waits for deferred frees
			if isPlaced[o.slot] {
				pages.count(r.live[o.slot], -1)
			}
			isPlaced[o.slot] = false
			later -= charged[o.slot]
		}
	}
	return most
}

// liveSlots reports for each slot whether the program holds a block in it before op end.
func (p *Program) liveSlots(end int) []bool {
	live := make([]bool, p.slots)
	for i := range p.ops[:end] {
		switch o := &p.ops[i]; o.kind {
		case OpAlloc:
			live[o.slot] = true
		case OpFree, OpFreeDeferred:
			live[o.slot] = false
		}
	}
	return live
}

// pageID names a page by its expandable range and its number in it.
type pageID struct {
	segment int32
	number  int64
}

// pageCount sums up the pages that a set of blocks touches.
type pageCount struct {
	allocator *Allocator
	// users counts the blocks that begin or end in a page. The pages between belong to one block alone.
	users map[pageID]int
	bytes int64
}

// count adds a block to the set if change is 1, and removes it if change is -1.
func (c *pageCount) count(id int32, change int) {
	b := &c.allocator.blocks[id]
	page := c.allocator.page(b.set)
	offset := int64(b.addr - c.allocator.ranges[b.segment].base)
	first := offset / page
	last := (offset + b.size - 1) / page
	c.bytes += int64(change) * max(0, last-first-1) * page
	for _, number := range [2]int64{first, last} {
		key := pageID{b.segment, number}
		before := c.users[key]
		c.users[key] = before + change
		if before == 0 || before+change == 0 {
			c.bytes += int64(change) * page
		}
	}
}
