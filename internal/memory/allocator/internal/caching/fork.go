package caching

import "slices"

// copyFrom makes r a replay that stands where src stands, in r's own memory.
// Hooks and checks are not copied.
func (r *replay) copyFrom(src *replay) {
	r.p, r.sizes, r.at, r.oomAt, r.plans = src.p, src.sizes, src.at, src.oomAt, src.plans
	r.live = append(r.live[:0], src.live...)
	r.flushes = append(r.flushes[:0], src.flushes...)
	if r.a == nil {
		r.a = &Allocator{}
	}
	r.a.copyFrom(src.a)
}

// bytes is about what a copy of r takes.
func (r *replay) bytes() int {
	a := r.a
	return len(a.blocks)*blockBytes + len(a.sets)*setBytes +
		(len(r.live)+2*len(r.flushes)+4*len(a.ranges))*4 + (len(a.place.log)+len(a.place.freed)+len(a.place.space.chunks)+len(a.place.space.holes))*32
}

func (a *Allocator) copyFrom(src *Allocator) {
	a.rules, a.gate, a.stats = src.rules, src.gate, src.stats
	a.vacancy, a.calls, a.born, a.clock = src.vacancy, src.calls, src.born, src.clock
	a.blocks = append(a.blocks[:0], src.blocks...)
	a.sets = append(a.sets[:0], src.sets...)
	a.ranges = append(a.ranges[:0], src.ranges...)
	a.place.copyFrom(&src.place)
	a.streams.copyFrom(&src.streams)
}

// copyLists copies what src has given and taken into the memory of old.
func (p *placer) copyFrom(src *placer) {
	old := *p
	*p = *src
	p.log, p.freed, p.space = append(old.log[:0], src.log...), append(old.freed[:0], src.freed...), old.space
	p.space.copyFrom(&src.space)
}

// copyFrom leaves out what RecordStream notes, since no replay calls it.
func (s *streams) copyFrom(src *streams) {
	s.lanes = append(s.lanes[:0], src.lanes...)
	s.order = append(s.order[:0], src.order...)
	s.deferred, s.flushes = append(s.deferred[:0], src.deferred...), src.flushes
	s.unmapped = slices.Grow(s.unmapped[:0], len(src.unmapped))[:len(src.unmapped)]
	for i, list := range src.unmapped {
		s.unmapped[i] = append(s.unmapped[i][:0], list...)
	}
}
