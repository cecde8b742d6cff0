package caching

import (
	"errors"
	"slices"
)

// Budget limits a Search. The search may use whichever of the two allows more, so
// that short recordings are searched in full and long ones cost linear time.
type Budget struct {
	// Ops is how many allocations and frees may be replayed in all.
	Ops int64
	// Replays is how many replays may be made, however long the recording is.
	Replays int
}

// SearchResult is a sweep that may have left out some quotas.
type SearchResult struct {
	// SweepResult describes the quotas that were replayed. Boundary always passes, and
	// one step less fails.
	SweepResult
	// Skipped lists the quotas that were left out, ascending. If it is empty, the map
	// is exact. Otherwise a fail band may hide there, and NoRetry is an upper bound.
	Skipped []Band
}

// VerifiedUpTo returns the quota up to which every one from Boundary on is known to
// pass, or 0 if all larger quotas pass.
func (r *SearchResult) VerifiedUpTo() int64 {
	i := slices.IndexFunc(r.Skipped, func(b Band) bool { return b.From > r.Boundary })
	if i < 0 {
		return 0
	}
	return r.Skipped[i].From - RoundLarge
}

// Search finds the boundary within a budget. It is Sweep where that is cheap enough.
// Where every step of a job has another size, there are hundreds of paths that never
// meet again; Search then replays the quotas that matter most (see sampler). It uses
// the default grid, and ignores Down, MaxReplays and MaxWork.
func (p *Program) Search(o SweepOptions, budget Budget) (SearchResult, error) {
	o.Step = RoundLarge
	o.Down = 0
	o.MaxReplays = DefaultMaxReplays
	o.MaxWork = maxWork
	return p.searchEachRule(o, func(b *sweeps) (SearchResult, error) {
		s, err := newSampler(b, budget)
		if err != nil {
			return SearchResult{}, err
		}
		// So far s has replayed once, and a full sweep needs a replay for each new high too.
		replayOps := int64(max(s.steps, 1))
		if allowed := max(budget.Ops, int64(budget.Replays)*replayOps); (1+s.raised)*replayOps <= allowed {
			exact := *b
			exact.meter = &meter{most: 2 * opSteps * allowed, stop: o.Stop}
			if full, err := exact.all(); !errors.Is(err, ErrTooMuchWork) && !errors.Is(err, ErrTooManyReplays) {
				return full, err
			}
		}
		return s.sample()
	})
}

// LowerBound returns a quota below which the program certainly fails under o, because
// its live tensors alone do not fit. It costs much less than a replay.
func (p *Program) LowerBound(o SweepOptions) int64 {
	o.Step = RoundLarge
	o.Down = 0
	return upTo((&sweeps{o: &o, least: p.lowest(&o)}).sweeper(LayoutDriver).floor, o.Step)
}
