package caching

import "slices"

// safeLimits are limits from which on something is proven for every replay. Without a proof they are noQuota.
type safeLimits struct {
	// passes is for the program passing.
	passes int64
	// settled is for all that the sweep reports. Between the two, the search for NoRetry has to go on.
	settled int64
}

// findSafeLimits proves what it can from shared, a checkpoint of the replay without a limit.
//
// With max_split_size_mb the cache grows far beyond what the job needs, and with garbage collection much higher caps
// still change what it holds. So there are hundreds or thousands of paths. But a request fails only after a flush,
// which leaves just the pages or segments that live blocks touch. All high limits share the path up to the checkpoint,
// so that is known for the blocks before it. Each later block is charged the most that it could hold, wherever it lies.
func (b *sweeps) findSafeLimits(shared *replay) safeLimits {
	a := shared.a
	hasManyPaths := a.set.MaxSplit > 0 || a.ages
	alwaysFlushes := !a.set.NoRetry && !slices.ContainsFunc(b.p.streams, Lane.Private)
	if !b.o.SkipSafe || !hasManyPaths || !alwaysFlushes {
		return safeLimits{noQuota, noQuota}
	}
	b.meter.spend(len(b.p.ops))
	if a.set.Expandable { // the cache fills any cap, so all of these limits retry
		passes := max(a.gate.passed, shared.mostAfterFlush())
		return safeLimits{passes, passes}
	}
	most, largestAsk := shared.mostWithoutGarbage()
	safe := safeLimits{passes: max(a.gate.passed, most), settled: noQuota}
	if a.ages {
		// A collection ends at the threshold or with no garbage left. No retry follows if the request fits either way.
		threshold := a.set.GCThreshold
		safe.passes = max(safe.passes, divideUp(a.gate.idle, threshold))
		safe.settled = max(safe.passes, divideUp(largestAsk, 1-threshold))
	}
	if b.o.BoundaryOnly {
		safe.settled = safe.passes
	}
	return safe
}

// divideUp returns a little more than bytes divided by a share, and at most noQuota.
func divideUp(bytes int64, share float64) int64 {
	if share <= 0 {
		return noQuota
	}
	return int64(min(float64(bytes)/share+RoundLarge, float64(noQuota)))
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
