package caching

import "slices"

// churn finds the cycles of a stretch whose turns give segments back to the driver and ask for new ones, as they do
// under garbage collection. Such turns can change any free block and the driver's lists, so it compares all of those.
type churn struct {
	seen []fullState // oldest first
}

// fullState is all that a turn can change, between two turns.
type fullState struct {
	turn   int
	stats  Stats
	blocks []blockOutline // the carried ones, then the free ones
	space  driverSpace
	// deferred is how many frees wait. A stretch adds none, so the same number means the same blocks.
	deferred int
}

// blockOutline is what later requests can notice of a block.
type blockOutline struct {
	span
	// idle is the age by which garbage is collected, and 0 for any other block.
	idle                       int32
	set                        uint16
	beginsSegment, endsSegment bool
}

// skipCycles notes the state before a turn. If an earlier turn began with the same, it leaves out the whole cycles
// that are left, and returns true.
func (c *churn) skipCycles(r *replay, s *stretch, turn int) bool {
	if !r.canReturnToAddresses() {
		return false
	}
	now := r.readFullState(s, turn)
	i := slices.IndexFunc(c.seen, now.equals)
	if i < 0 {
		if len(c.seen) == longestCycle {
			c.seen = slices.Delete(c.seen, 0, 1)
		}
		c.seen = append(c.seen, now)
		return false
	}
	before := &c.seen[i]
	length := turn - before.turn
	cycles := (s.turns - turn) / length
	r.at += cycles * length * s.period
	r.a.stats.repeatCounts(&before.stats, cycles)
	return true
}

// canReturnToAddresses reports whether the driver's lists alone say where a new segment lies, and its address alone
// says how it ranks in a tie.
func (r *replay) canReturnToAddresses() bool {
	a := r.a
	hasLeftRecording := a.place.differs && a.place.hidden >= len(a.place.recorded)
	hasPlainSegments := a.ties == TiesByAddress && !a.set.Expandable
	return hasLeftRecording && hasPlainSegments && r.check == nil
}

// readFullState returns the state before a turn. It shares no memory with the replay.
func (r *replay) readFullState(s *stretch, turn int) fullState {
	a := r.a
	ids := a.scratch[:0]
	for _, slot := range s.carried {
		ids = append(ids, r.live[slot])
	}
	for i := range a.sets {
		ids = a.all(&a.sets[i], ids)
	}
	a.scratch = ids
	state := fullState{turn: turn, stats: a.stats, deferred: len(a.streams.deferred)}
	state.blocks = make([]blockOutline, len(ids))
	for i, id := range ids {
		state.blocks[i] = a.outline(&a.blocks[id])
	}
	a.place.space.charge()
	state.space.copyFrom(&a.place.space)
	return state
}

func (a *Allocator) outline(b *block) blockOutline {
	o := blockOutline{span: span{b.addr, b.size}, set: b.set}
	o.beginsSegment = b.prev == none
	o.endsSegment = b.next == none
	isGarbage := b.state == free && b.whole() && b.set&1 == 1
	if isGarbage {
		o.idle = a.calls[1] - b.gcBase
	}
	return o
}

func (f *fullState) equals(other fullState) bool {
	return f.deferred == other.deferred && slices.Equal(f.blocks, other.blocks) && f.space.equals(&other.space)
}

func (d *driverSpace) equals(other *driverSpace) bool {
	hasSameRoom := slices.Equal(d.holes, other.holes) && slices.Equal(d.gaps, other.gaps) && d.front == other.front
	return hasSameRoom && slices.Equal(d.chunks, other.chunks) && slices.Equal(d.held, other.held)
}
