package recording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// The budgets of a search. Jobs with steady steps stay well within them.
func mainBudget() allocator.Budget { return allocator.Budget{Ops: 14 << 20, Replays: 28} }
func rowBudget() allocator.Budget  { return allocator.Budget{Ops: 3 << 20, Replays: 12} }

// Boundary is the outcome of the replayed events over all quotas. BandsKnown is false
// if some quotas were skipped.
type Boundary struct {
	proto.Boundary
	Replays   int  `json:"replays"`
	Layout    bool `json:"layout_sensitive"`
	SelfCheck int  `json:"selfcheck_mismatches"`
	// SampledAbove, if set, is the quota above which a fail band may have been missed.
	SampledAbove proto.Bytes `json:"sampled_above_bytes,omitempty"`
}

// describeSampling says what was not searched; empty if everything was.
func (b *Boundary) describeSampling() string {
	switch {
	case b.SampledAbove > 0:
		return fmt.Sprintf("quotas above %s were only sampled, so one of them may fail; `trace boundary --exhaustive` searches all", b.SampledAbove)
	case !b.BandsKnown:
		return "quotas below the boundary were only sampled; `trace boundary --exhaustive` searches all"
	}
	return ""
}

// Exhaustive returns the run with searches that skip no quota, however long they take.
func (r *Run) Exhaustive() *Run {
	out := *r
	out.exhaustive = true
	return &out
}

// Sweep maps the events over the quotas, whatever the recording lacks. It also
// returns the replay without a quota.
func (r *Run) Sweep(stop func() bool) (Boundary, allocator.ReplayResult, error) {
	return r.search(allocator.SweepOptions{Stop: stop}, mainBudget())
}

func (r *Run) search(o allocator.SweepOptions, budget allocator.Budget) (Boundary, allocator.ReplayResult, error) {
	o = r.completeOptions(o)
	s, err := r.searchProgram(r.program, o, budget)
	if err == nil && r.likeliest != nil && r.wanted != r.recorded { // the other reading may be the safe one here
		var other allocator.SearchResult
		if other, err = r.searchProgram(r.likeliest, o, budget); other.Boundary > s.Boundary {
			s = other
		}
	}
	b := Boundary{Boundary: replay.Boundary(s.SweepResult), Replays: s.Replays, Layout: s.LayoutSensitive, SelfCheck: s.SelfCheckMismatches}
	b.BandsKnown, b.SampledAbove = len(s.Skipped) == 0, proto.Bytes(s.VerifiedUpTo())
	s.Uncapped.PeakReserved = r.peakOnCard(s.Uncapped.PeakReserved, b.Boundary.Boundary)
	b.NoRetry = r.noRetryOnCard(b.Boundary)
	return b, s.Uncapped, err
}

func (r *Run) completeOptions(o allocator.SweepOptions) allocator.SweepOptions {
	o.Settings, o.Recorded, o.Overhead, o.DeviceTotal = r.wanted, r.recorded, int64(r.overhead), int64(r.Meta.DeviceTotal)
	o.SkipSafe = true
	if r.kind != proto.QuotaAllocator {
		o.Kind = allocator.SweepDevice
	}
	return o
}

// searchProgram looks above the ceiling, and then above the GPU's memory, if it has to.
func (r *Run) searchProgram(p *allocator.Program, o allocator.SweepOptions, budget allocator.Budget) (s allocator.SearchResult, err error) {
	for {
		if r.exhaustive {
			s.SweepResult, err = p.Sweep(o)
		} else {
			s, err = p.Search(o, budget)
		}
		switch {
		case err != nil || !s.AboveDevice || o.Ceiling == 0 && o.DeviceTotal == 0:
			return s, err
		case o.Ceiling > 0:
			o.Ceiling = 0
		default:
			o.DeviceTotal = 0
		}
	}
}
