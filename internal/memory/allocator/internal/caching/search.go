package caching

import (
	"cmp"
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
	// Verify, if not 0, goes beyond the budget to replay every quota up to this share above the boundary.
	Verify float64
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
// meet again; Search then replays the quotas that matter most (see sampler). It
// ignores Down, MaxReplays and MaxWork.
func (p *Program) Search(o SweepOptions, budget Budget) (SearchResult, error) {
	o.Step = cmp.Or(max(o.Step, 0), RoundLarge)
	o.Down = 0
	o.MaxReplays = DefaultMaxReplays
	o.MaxWork = maxWork
	return p.searchEachRule(o, func(b *sweeps) (SearchResult, error) { return b.search(budget) })
}

// quotasOfAPath is about how wide the quotas of one path are, in bytes, where the cache fills any cap.
const quotasOfAPath = 8 << 20

// search sweeps in full if that is likely to stay within the budget. It samples if not, or if the sweep overruns it.
func (b *sweeps) search(budget Budget) (SearchResult, error) {
	s, err := b.start()
	if err != nil {
		return SearchResult{}, err
	}
	// So far s has replayed once, and a full sweep needs a replay for each new high too.
	replays := 1 + s.raised
	if b.o.Settings.Expandable && s.safe < s.top { // new highs are few then, but every few quotas have their own path
		replays = 1 + (s.safe-s.floor)/max(b.o.Step, quotasOfAPath)
	}
	replayOps := int64(max(s.steps, 1))
	allowed := max(budget.Ops, int64(budget.Replays)*replayOps)
	if replays*replayOps > allowed {
		return newSampler(s, budget).sample()
	}
	most := b.meter.most
	b.meter.most = min(most, b.meter.work+2*opSteps*min(allowed, most))
	var full SearchResult
	err = s.walk()
	hasWalked := err == nil
	if hasWalked {
		full, err = b.compareLayouts(s)
	}
	if !errors.Is(err, ErrTooMuchWork) && !errors.Is(err, ErrTooManyReplays) {
		return full, err
	}
	b.meter.resume(most)
	if hasWalked { // only the other layouts took too long
		return s.conclude(nil)
	}
	s, err = b.start()
	if err != nil {
		return SearchResult{}, err
	}
	return newSampler(s, budget).sample()
}

// LowerBound returns a quota below which the program certainly fails under o, because
// its live tensors alone do not fit. It costs much less than a replay.
func (p *Program) LowerBound(o SweepOptions) int64 {
	o.Step = RoundLarge
	o.Down = 0
	return upTo((&sweeps{o: &o, least: p.lowest(&o)}).sweeper(LayoutDriver).floor, o.Step)
}
