package caching

import (
	"cmp"
	"math"
)

// unlimited stands for a limit that is not set.
const unlimited = math.MaxInt64

// Stats are the allocator's counters, in bytes where they are sizes, named as
// in torch's memory_stats.
type Stats struct {
	Reserved, ReservedPeak   int64
	Allocated, AllocatedPeak int64
	Active, ActivePeak       int64
	Requested                int64
	Retries, OOMs            int
	DeviceAllocs             int
	DeviceFrees              int
	SyncAllStreams           int
}

// rules are the settings in the form in which the hot path asks for them.
type rules struct {
	set      Settings
	ties     TieRules // a single rule
	maxSplit int64    // unlimited without one
	minRest  [2]int64 // by pool: the least remainder that is split off
	total    int64    // the card's, for the size of expandable ranges
	divided  bool     // some division rounds otherwise than to 512
	plain    bool     // neither max_split_size nor expandable ranges
	ages     bool     // garbage collection is in force
}

// Allocator is the model, driven step by step. It is not safe for concurrent
// use. Blocks are named by the ids that Malloc returns; 0 is none.
type Allocator struct {
	rules
	arena
	gate    gate
	ranges  []expandableRange
	streams streams
	place   placer
	stats   Stats
	tried   int64       // what was asked of the driver at the last out-of-memory
	observe func(Event) // called with each simulated event; may be nil
	retried func()      // beside observe
	meter   *meter      // may be nil
	sweep   sweepHooks
}

// arena holds the blocks, and the sets of those that are free.
type arena struct {
	blocks  []block
	vacancy int32     // head of the list of vacant slots
	sets    []freeSet // of stream s: small pool 2s, large pool 2s+1
	calls   [2]int32  // by pool, under garbage collection
	born    int32     // driver segments so far
	clock   uint32    // the age of the newest block
	walked  int       // free blocks gone over, which the meter has not counted yet
	scratch []int32   // blocks that a flush or a collection goes over
}

// sweepHooks are called on the way; each may be nil.
type sweepHooks struct {
	want func()      // before the driver is asked
	got  func(int64) // the size of what it gave
	tie  func()      // when addresses decided between unlike segments
}

// New returns an allocator that holds nothing. deviceTotal is the card's total
// in bytes, which sizes the address space of expandable ranges; 0 is a card
// whose ranges never fill up. Of several tie rules it follows the first.
func New(set Settings, limit Limit, deviceTotal int64) *Allocator {
	a := &Allocator{arena: arena{blocks: make([]block, 1)}, place: newPlacer(LayoutAscending, nil)}
	a.rules = rules{
		set: set, ties: set.Ties.first(), maxSplit: cmp.Or(max(set.MaxSplit, 0), unlimited), total: cmp.Or(deviceTotal, 1<<42), plain: set.MaxSplit == 0 && !set.Expandable,
		minRest: [2]int64{minBlock, SmallSize + minBlock}, divided: set.Divisions != [16]int64{},
	}
	if set.Expandable {
		a.minRest[1] = minBlock
	}
	a.setLimit(limit)
	return a
}

// Stats returns the counters.
func (a *Allocator) Stats() Stats { return a.stats }

// Malloc serves a request of n bytes on a stream and returns the block's id.
// False is an out-of-memory: refused after flush and retry (or more than
// 2^60 bytes, which torch refuses before it looks). A request of no bytes gets
// no block and leaves no mark.
func (a *Allocator) Malloc(n, stream int64) (int32, bool) {
	if n <= 0 {
		return none, n == 0
	}
	if n >= 1<<60 {
		return none, false
	}
	a.reap()
	id := a.malloc(n, a.stream(stream))
	return id, id != none
}

// malloc serves n bytes on a stream, by its index. Replays spend most of their time here and
// in settle. So the usual case of both, a cached block and an empty bin, calls no function.
func (a *Allocator) malloc(n int64, stream int32) int32 {
	size := (n + minBlock - 1) &^ (minBlock - 1)
	if a.divided {
		size = a.set.round(n)
	}
	set := uint16(2 * stream)
	if size > SmallSize {
		set++
	}
	s, blocks, bin := &a.sets[set], a.blocks, binOf(size)
	id := s.head[bin]
	if id != none && blocks[id].size < size {
		id = a.findInBin(s, bin, size)
	}
	if id == none {
		id = s.firstFrom(int(bin) + 1)
	}
	if !a.plain || a.ages || a.sweep.tie != nil {
		id = a.reviewFit(id, set, size)
	}
	if id != none {
		s.remove(blocks, &blocks[id])
	} else if id = a.acquire(set, size); id == none {
		a.stats.OOMs++
		a.tried = a.set.ask(size)
		a.emit(OOM, 0, size, set)
		return none
	}
	b := &a.blocks[id]
	if left := b.size - size; left >= a.minRest[set&1] && (size < a.maxSplit || a.set.Expandable || set&1 == 0) {
		restID := a.vacantSlot()
		blocks = a.blocks
		b = &blocks[id]
		rest := &blocks[restID]
		rest.addr, rest.size, rest.prev, rest.next = b.addr+uint64(size), left, id, b.next
		rest.segment, rest.age, rest.set, rest.state, rest.gcBase = b.segment, b.age, set, free, a.calls[set&1]
		blocks[b.next].prev = restID
		b.next, b.size = restID, size
		a.renewAge(id)
		if bin = binOf(left); s.head[bin] == none {
			s.startBin(bin, restID, rest)
		} else {
			a.file(restID)
		}
	}
	b.state, b.requested = used, n
	stats := &a.stats
	stats.Allocated += b.size
	stats.Active += b.size
	stats.Requested += n
	stats.AllocatedPeak = max(stats.AllocatedPeak, stats.Allocated)
	stats.ActivePeak = max(stats.ActivePeak, stats.Active)
	a.emit(Alloc, b.addr, n, set)
	return id
}

// reviewFit applies the rarer settings to the smallest cached block that is large enough.
// It returns the block to take, or none.
func (a *Allocator) reviewFit(id int32, set uint16, size int64) int32 {
	if a.ages && !a.private(set) {
		a.calls[set&1]++
	}
	if id == none {
		return none
	}
	if a.sweep.tie != nil && a.blocks[id].after != none && a.ties == TiesByAddress {
		a.noteTie(id)
	}
	if a.set.Expandable {
		id = a.innermost(id)
	}
	have := a.blocks[id].size
	if size < a.maxSplit && have >= a.maxSplit || size >= a.maxSplit && have >= size+a.set.maxNonSplit() {
		return none
	}
	return id
}

// acquire gets a block, in no set, from the driver: collect, grow, release oversize blocks
// and grow, flush and grow.
func (a *Allocator) acquire(set uint16, size int64) int32 {
	if a.sweep.want != nil {
		a.sweep.want()
	}
	if a.ages {
		a.collect()
	}
	id := a.grow(set, size)
	if a.set.NoRetry {
		return id
	}
	if id == none && a.maxSplit != unlimited && a.releaseOversize(set, size) {
		id = a.grow(set, size)
	}
	if id == none && a.mayRetry(set) {
		a.flush()
		a.stats.Retries++
		if a.retried != nil {
			a.retried()
		}
		id = a.grow(set, size)
	}
	return id
}

// Free gives a block back. If RecordStream named other streams for it, it stays
// out of reach until they have passed (Complete).
func (a *Allocator) Free(id int32) {
	if uses := a.streams.uses[id]; len(uses) > 0 {
		delete(a.streams.uses, id)
		a.suspend(id)
		a.streams.waits[id] = len(uses)
		for _, st := range uses { // each stream must pass the event that is recorded on it now
			a.streams.events[st] = append(a.streams.events[st], id)
		}
		return
	}
	a.free(id)
}

// free gives back a block that no other stream uses.
func (a *Allocator) free(id int32) {
	b := &a.blocks[id]
	a.stats.Allocated -= b.size
	a.stats.Active -= b.size
	a.stats.Requested -= b.requested
	if a.observe != nil {
		a.tell(FreeRequested, b.addr, b.requested, b.set)
		a.tell(FreeCompleted, b.addr, b.requested, b.set)
	}
	a.settle(id)
}

// suspend takes a block from the program without making it free.
func (a *Allocator) suspend(id int32) {
	b := &a.blocks[id]
	b.state = pending
	a.stats.Allocated -= b.size
	a.emit(FreeRequested, b.addr, b.requested, b.set)
}

// complete makes a block free.
func (a *Allocator) complete(id int32) {
	b := &a.blocks[id]
	a.emit(FreeCompleted, b.addr, b.requested, b.set)
	a.stats.Active -= b.size
	a.stats.Requested -= b.requested
	a.settle(id)
}

// settle makes a mapped block, in no set, free, and merges its free neighbours into it.
func (a *Allocator) settle(id int32) {
	blocks := a.blocks
	b := &blocks[id]
	s := &a.sets[b.set]
	if before := &blocks[b.prev]; before.state == free {
		s.remove(blocks, before)
		before.state, before.after, a.vacancy = vacant, a.vacancy, b.prev
		b.addr, b.size, b.prev = before.addr, b.size+before.size, before.prev
		blocks[b.prev].next = id
	}
	if behind := &blocks[b.next]; behind.state == free {
		s.remove(blocks, behind)
		behind.state, behind.after, a.vacancy = vacant, a.vacancy, b.next
		b.size, b.next = b.size+behind.size, behind.next
		blocks[b.next].prev = id
	}
	b.state, b.gcBase = free, a.calls[b.set&1]
	if bin := binOf(b.size); s.head[bin] == none {
		s.startBin(bin, id, b)
	} else {
		a.file(id)
	}
}

// EmptyCache gives every whole unused segment back to the driver, as
// torch.cuda.empty_cache does.
func (a *Allocator) EmptyCache() { a.flush() }

func (a *Allocator) emit(action Action, addr uint64, size int64, set uint16) {
	if a.observe != nil {
		a.tell(action, addr, size, set)
	}
}

// tell is kept apart so that emit is small enough to be inlined.
func (a *Allocator) tell(action Action, addr uint64, size int64, set uint16) {
	l := a.streams.lanes[set/2]
	a.observe(Event{Action: action, Addr: addr, Size: size, Stream: l.Handle, Pool: l.Pool})
}
