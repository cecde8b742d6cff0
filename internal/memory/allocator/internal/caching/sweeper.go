package caching

import (
	"cmp"
	"fmt"
	"math"
)

// sweeper walks down the quotas under one layout.
//
// A replay depends on its quota only through comparisons, all of the form
// v <= limit where the limit grows with the quota (under garbage collection,
// also v <= share of the limit). So one replay answers for every quota down to
// the smallest under which the same comparisons pass, and the next one starts a
// step below. That one goes the same way up to the first comparison that passes no
// longer, and is resumed there (see forks).
type sweeper struct {
	forks
	floor int64 // every quota below fails
	top   int64 // quotas from here on refuse nothing
	safe  int64 // quotas from here on are taken to pass; see SkipSafe and Headroom

	edges
	against *SweepResult // under another layout: stop when the edges differ
	differs bool
}

// noQuota is larger than any quota and still counts as one, so that a replay
// under it notes its comparisons.
const noQuota = int64(1) << 62

// sweeper returns a sweeper that goes down to quotas that let the program hold its live bytes.
func (b *sweeps) sweeper(layout Layout) *sweeper {
	s := &sweeper{forks: forks{sweeps: b, layout: layout}, edges: edges{last: math.MaxInt64}}
	s.floor = max(b.least+s.overhead(), b.o.Step, b.o.Floor)
	if b.o.Down > 0 {
		s.floor = max(min(s.floor, b.o.Down), b.o.Step)
	}
	return s
}

// quotaUp is the smallest quota on the grid whose limit is at least limit.
func (s *sweeper) quotaUp(limit int64) int64 { return upTo(limit+s.overhead(), s.o.Step) }

// quotaAboveFloor is quotaUp, or the lowest quota to look at if that is higher.
func (s *sweeper) quotaAboveFloor(limit int64) int64 {
	return max(s.quotaUp(limit), upTo(s.floor, s.o.Step))
}

func (s *sweeper) overhead() int64 {
	if s.o.Kind == SweepDevice {
		return s.o.Overhead
	}
	return 0
}

// begin replays the program without a quota, and sets top and safe.
func (s *sweeper) begin() error {
	first := s.replay(noQuota)
	if s.meter.over() {
		return s.meter.gaveUp("to start the quota search")
	}
	if first.OOM {
		return s.run.a.explainUncapped()
	}
	s.top = s.lowest(noQuota)
	s.proven = cmp.Or(s.proven, safeLimits{noQuota, noQuota})
	if s.o.Headroom > 0 && s.run.a.ages {
		s.proven.settled = min(s.proven.settled, int64((1+s.o.Headroom)*float64(first.PeakReserved)))
	}
	s.safe = s.quotaAboveFloor(s.proven.settled)
	s.result.NoRetry = s.top
	s.result.Uncapped = first
	return nil
}

// walk goes down from no quota, or from the card's total where that is lower. It follows begin.
func (s *sweeper) walk() error {
	defer s.release()
	top := s.top
	quota := top - s.o.Step
	if highest := s.ceiling(); highest > 0 && highest < top {
		quota = highest
		s.last = highest + s.o.Step
	} else {
		s.note(top, s.result.Uncapped)
	}
	quota = min(quota, s.safe) // its interval then reaches up to those noted before
	for quota >= s.floor && !s.differs {
		if s.o.Stop != nil && s.o.Stop() {
			return ErrStopped
		}
		if s.result.Replays >= s.o.MaxReplays {
			return fmt.Errorf("%w: more than %d, the last at a quota of %d bytes", ErrTooManyReplays, s.o.MaxReplays, quota)
		}
		r := s.replay(max(quota-s.overhead(), 1))
		if s.meter.over() {
			return s.meter.gaveUp(fmt.Sprintf("to search the quotas below %d bytes", quota))
		}
		low := s.lowest(quota)
		s.note(low, r)
		if r.OOM && s.o.BoundaryOnly {
			break
		}
		quota = low - s.o.Step
		if s.retried { // NoRetry is known now
			quota = min(quota, s.quotaAboveFloor(s.proven.passes))
		}
	}
	s.finish(top)
	s.differs = s.differs || s.against != nil && s.result.NoRetry != s.against.NoRetry
	return nil
}

// ceiling returns the largest quota to look at, or 0 if there is no limit.
func (s *sweeper) ceiling() int64 {
	highest := s.o.DeviceTotal
	if c := s.o.Ceiling; c > 0 && (highest == 0 || c < highest) {
		highest = c
	}
	return highest / s.o.Step * s.o.Step
}

func (s *sweeper) replay(limit int64) ReplayResult {
	s.result.Replays++
	return s.forks.replay(limit)
}

// lowest is the smallest quota on the grid that takes the path just replayed,
// which one of quota does.
func (s *sweeper) lowest(quota int64) int64 {
	a := s.run.a
	low, idle := max(s.quotaUp(a.gate.passed), s.o.Step), a.gate.idle
	if !a.ages || idle == 0 {
		return min(low, quota)
	}
	t := s.o.Settings.GCThreshold
	below := float64(idle) / t * (1 - 1e-9) // then up to the grid, in the allocator's own arithmetic
	low = max(low, s.quotaUp(int64(min(below, float64(noQuota/2)))))
	for low < quota && collectAbove(t, low) < idle {
		low += s.o.Step
	}
	return min(low, quota)
}

// lowest is the smallest limit under which the program can pass: its own live
// bytes must fit.
func (p *Program) lowest(o *SweepOptions) int64 {
	low := p.peakLive(&o.Settings)
	if o.Settings.Expandable && o.Kind == SweepCap {
		low -= max(o.Settings.largeSegment(), smallSegment) // reserved may exceed a cap by less than a page
	}
	return low
}

// peakLive is the most that the program holds at once, every request rounded.
func (p *Program) peakLive(set *Settings) int64 {
	sizes := make([]int64, p.slots)
	divided := set.Divisions != [16]int64{}
	var live, peak int64
	ahead := p.repeated
	for i := 0; i < len(p.ops); i++ {
		// From the second turn of a stretch on, each turn holds what the one before it held.
		if len(ahead) > 0 && i == ahead[0].start+2*ahead[0].period {
			i, ahead = ahead[0].end()-1, ahead[1:]
			continue
		}
		switch o := &p.ops[i]; o.kind {
		case OpAlloc:
			sizes[o.slot] = upTo(p.sizeOf(o), minBlock)
			if divided {
				sizes[o.slot] = set.round(p.sizeOf(o))
			}
			live += sizes[o.slot]
			peak = max(peak, live)
		case OpFree, OpFreeDeferred:
			live -= sizes[o.slot]
		}
	}
	return peak
}
