package caching

// segmentCharges bounds the segments that the allocator holds once its large pools have no unused one, on any path
// that goes on from a checkpoint. It is for segments that are not expandable.
type segmentCharges struct {
	allocator *Allocator
	// placed are the segments of the large pools at the checkpoint, by their number.
	placed map[int32]*placedSegment
	// bytes is the bound so far.
	bytes int64
	// largestSplit is the largest segment so far that may serve a request below max_split_size_mb, and largestAsk the
	// most that a request since the checkpoint may have asked of the driver.
	largestSplit, largestAsk int64
	// small has, by lane, the live blocks of the small pool that came after the checkpoint.
	small []smallBlocks
}

type placedSegment struct {
	size   int64
	blocks int // that are live, and came before the checkpoint
}

type smallBlocks struct{ live, most int }

// charge is what a live block has added to the bound.
type charge struct {
	bytes   int64
	lane    int32
	isSmall bool
}

// mostWithoutGarbage returns an upper bound of what any later request needs in all, if the large pools hold no unused
// segment. It also returns the largest segment that a later request may ask for.
func (r *replay) mostWithoutGarbage() (most, largestAsk int64) {
	c := newSegmentCharges(r.a)
	isPlaced := r.p.liveSlots(r.at)
	charges := make([]charge, r.p.slots)
	for o := range r.p.distinctOps(r.at) {
		switch o.kind {
		case OpAlloc, OpWorkspace:
			size := r.a.set.round(r.p.sizeOf(o))
			most = max(most, c.bytes+r.a.set.ask(size))
			added := c.add(size, o.strm)
			if o.kind == OpAlloc {
				charges[o.slot] = added
			} else {
				c.remove(added)
			}
		case OpFree, OpComplete: // a collection does not wait for deferred frees
			if isPlaced[o.slot] {
				c.removePlaced(r.live[o.slot])
			}
			c.remove(charges[o.slot])
			isPlaced[o.slot] = false
			charges[o.slot] = charge{}
		}
	}
	return most, c.largestAsk
}

func newSegmentCharges(a *Allocator) *segmentCharges {
	c := &segmentCharges{allocator: a, placed: map[int32]*placedSegment{}}
	c.small = make([]smallBlocks, len(a.streams.lanes))
	for i := range a.blocks {
		b := &a.blocks[i]
		switch {
		case b.state == vacant:
		case b.set&1 == 0: // a collection leaves these alone
			c.bytes += b.size
		default:
			c.addPlaced(b)
		}
	}
	for _, segment := range c.placed {
		if segment.blocks > 0 {
			c.bytes += segment.size
		}
		if segment.size-max(RoundLarge, a.set.largeSegment()) < a.maxSplit { // its request may have been below that
			c.largestSplit = max(c.largestSplit, segment.size)
		}
	}
	return c
}

func (c *segmentCharges) addPlaced(b *block) {
	segment := c.placed[b.segment]
	if segment == nil {
		segment = &placedSegment{}
		c.placed[b.segment] = segment
	}
	segment.size += b.size
	if b.state != free {
		segment.blocks++
	}
}

// removePlaced notes the end of a block that was live at the checkpoint.
func (c *segmentCharges) removePlaced(id int32) {
	segment := c.placed[c.allocator.blocks[id].segment]
	if segment == nil { // it is of a small pool
		return
	}
	segment.blocks--
	if segment.blocks == 0 {
		c.bytes -= segment.size
	}
}

// add charges a new block with the largest segment that it could lie in. A small pool grows only when each of its
// segments has a live block, so it is charged a segment whenever it has more live blocks than ever.
func (c *segmentCharges) add(size int64, lane int32) charge {
	a := c.allocator
	ask := a.set.ask(size)
	c.largestAsk = max(c.largestAsk, ask)
	if size <= SmallSize {
		pool := &c.small[lane]
		pool.live++
		if pool.live > pool.most {
			pool.most++
			c.bytes += smallSegment
		}
		return charge{lane: lane, isSmall: true}
	}
	var added charge
	if size < a.maxSplit {
		c.largestSplit = max(c.largestSplit, ask)
		added.bytes = c.largestSplit
	} else {
		added.bytes = max(ask, size+a.set.maxNonSplit(), c.largestSplit)
	}
	c.bytes += added.bytes
	return added
}

func (c *segmentCharges) remove(added charge) {
	c.bytes -= added.bytes
	if added.isSmall {
		c.small[added.lane].live--
	}
}
