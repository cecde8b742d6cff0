package caching

import "sync"

// spareBlocks holds the arenas of finished sweeps, as *[]block. A sweep copies its arena into every checkpoint, and
// to allocate and collect those took a fifth of the time of a fit.
var spareBlocks sync.Pool

// takeBlocks returns an empty arena with room for n blocks.
func takeBlocks(n int) []block {
	spare, ok := spareBlocks.Get().(*[]block)
	if !ok || cap(*spare) < n {
		return make([]block, 1, n)
	}
	return append((*spare)[:0], block{})
}

// release gives the replay's arena to later ones. The replay may be nil, and must not be used again.
func (r *replay) release() {
	if r != nil {
		spareBlocks.Put(new(r.a.blocks))
		r.a = nil
	}
}

// release drops the current replay and all checkpoints.
func (s *forks) release() {
	s.run.release()
	for _, c := range append(s.checkpoints, s.spare...) {
		c.release()
	}
	s.run = nil
	s.checkpoints = nil
	s.spare = nil
}
