package caching

// forks replays a program under one layout and many limits. A replay is resumed from a
// checkpoint. Checkpoints lie along the current path, each before an allocation
// for which a limit passes more than ever before; those beyond the point where
// the next path leaves are dropped.
type forks struct {
	*sweeps
	layout      Layout
	steps       int // ops executed so far
	run         *replay
	checkpoints []*replay
	spare       []*replay  // memory of dropped checkpoints
	decided     bool       // by addresses, on some path
	raised      int64      // requests above the floor that set a new high; each starts a path
	proven      safeLimits // 0 before the first checkpoint
}

const (
	// maxCheckpoints bounds the memory of a sweep, at about 200 KiB each.
	maxCheckpoints = 256
	// keptBytes bounds it for traces whose states are larger.
	keptBytes = 512 << 20
	// apart is how many ops lie between checkpoints at least: executing so many
	// again takes no longer than to save a state.
	apart = 512
)

// options are a replay's, for a limit in bytes of the swept kind.
func (s *forks) options(limit int64) ReplayOptions {
	return ReplayOptions{Limit: s.o.Kind.of(limit), Layout: s.layout, DeviceTotal: s.o.DeviceTotal, meter: s.meter}
}

// replay runs under a limit, leaving checkpoints.
func (s *forks) replay(limit int64) ReplayResult {
	s.resume(limit)
	s.run.a.sweep.want = s.checkpoint
	if !s.decided && !s.o.OneLayout { // watching for ties slows every allocation
		s.run.a.sweep.tie = func() { s.decided, s.run.a.sweep.tie = true, nil } // once is enough
	}
	s.run.steps = 0
	s.run.run(len(s.p.ops))
	s.steps += s.run.steps
	return s.run.result()
}

// checkpoint saves the state before the current op, if the op asks the driver
// for more than ever before on this path.
func (s *forks) checkpoint() {
	a, at := s.run.a, s.run.at
	g := &a.gate
	if s.proven.settled > 0 && g.passed > s.proven.settled {
		return
	}
	size := a.set.round(s.run.request(&s.p.ops[at]))
	v := a.stats.Reserved + a.set.ask(size)
	if a.set.Expandable {
		v = a.stats.Reserved + upTo(size, a.set.largeSegment())
	}
	lowest := max(s.least, s.o.Floor-s.o.Overhead)
	raisesLimit := v > g.passed && v >= lowest
	if !raisesLimit && !a.raisesThreshold(lowest) {
		return
	}
	s.raised++
	c := s.slot(g, at)
	if c == nil {
		return
	}
	a.place.learn() // once for all paths that are resumed here
	c.copyFrom(s.run)
	s.meter.scan(s.run.bytes() / 16)
	if a.ages && !s.p.streams[s.p.ops[at].strm].Private() { // the op has counted its call already
		pool := 0
		if size > SmallSize {
			pool = 1
		}
		c.a.calls[pool]--
	}
	if s.proven.settled == 0 {
		s.proven = s.findSafeLimits(c)
	}
}

// raisesThreshold reports whether the current request leaves garbage in the cache with more memory reserved than
// ever before, where a cap as low as lowest would collect it.
func (a *Allocator) raisesThreshold(lowest int64) bool {
	if !a.ages {
		return false
	}
	above := max(a.gate.idle, collectAbove(a.set.GCThreshold, lowest))
	return above < a.stats.Reserved && a.stats.Reserved <= a.gate.collect && a.hasGarbage()
}

// slot is the checkpoint to write to, nil when there are enough. One that is
// good for as many quotas as the new one, but earlier, is overwritten.
func (s *forks) slot(g *gate, at int) *replay {
	n := len(s.checkpoints)
	if n > 0 {
		c := s.checkpoints[n-1]
		if at-c.at < apart {
			return nil
		}
		if c.a.gate.passed == g.passed && c.a.gate.idle == g.idle {
			return c
		}
	}
	if n == maxCheckpoints || n > 0 && (n+1)*s.run.bytes() > keptBytes {
		return nil
	}
	c := &replay{a: &Allocator{}}
	if k := len(s.spare); k > 0 {
		c, s.spare = s.spare[k-1], s.spare[:k-1]
	} else {
		c.a.blocks = takeBlocks(cap(s.run.a.blocks))
	}
	s.checkpoints = append(s.checkpoints, c)
	return c
}

// resume puts the current replay under another limit, at the last checkpoint up
// to which its path is the one just replayed.
func (s *forks) resume(limit int64) {
	idle := int64(unlimited)
	if s.o.Kind == SweepCap && s.o.Settings.collects() {
		idle = collectAbove(s.o.Settings.GCThreshold, limit)
	}
	n := len(s.checkpoints)
	for ; n > 0; n-- {
		c := s.checkpoints[n-1]
		if g := &c.a.gate; g.decidesAlike(limit) && g.collectsAlike(idle) {
			break
		}
		s.spare = append(s.spare, c)
	}
	s.checkpoints = s.checkpoints[:n]
	if n == 0 {
		s.run.release()
		s.run = s.p.start(s.o.Settings, s.options(limit))
		return
	}
	s.run.copyFrom(s.checkpoints[n-1])
	s.meter.scan(s.run.bytes() / 16)
	s.run.a.setLimit(s.o.Kind.of(limit))
}
