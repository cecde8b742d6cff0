package caching

import (
	"cmp"
	"errors"
	"fmt"
)

// DefaultMaxReplays bounds a sweep that names no bound of its own; only settings under
// which reserved memory follows the quota (expandable segments with
// max_split_size) come near it.
const DefaultMaxReplays = 20_000

// maxWork bounds the steps of a sweep that names no bound of its own: some
// minutes, a hundred times what the longest sweeps of recordings take.
const maxWork = 1 << 36

var (
	// ErrUncapped is returned by a sweep whose replay without a limit is
	// refused: the settings themselves forbid every allocation.
	ErrUncapped = errors.New("the job runs out of memory even without a cap")
	// ErrStopped is returned by a sweep that SweepOptions.Stop ended.
	ErrStopped = errors.New("the quota search was stopped")
	// ErrTooManyReplays is returned by a sweep that would take more replays
	// than SweepOptions.MaxReplays. No partial map is given.
	ErrTooManyReplays = errors.New("the quota search takes too many replays")
)

// Sweep maps the outcome of a trace over all quotas. It is Compile followed by
// Program.Sweep.
func Sweep(events []Event, o SweepOptions) (SweepResult, error) {
	p, err := Compile(events)
	if err != nil {
		return SweepResult{}, err
	}
	return p.Sweep(o)
}

// Sweep maps the outcome over all quotas on the grid, exactly (see sweeper). It
// refuses to predict from a recording that fails its self-check: then only
// SelfCheckMismatches is set.
//
// The map is that under the driver's layout. Addresses of a what-if run are
// never certain; where they decided anything on any path, the sweep is done
// again under the other layouts, and LayoutSensitive says whether the edges
// differ.
func (p *Program) Sweep(o SweepOptions) (SweepResult, error) {
	o.Step = cmp.Or(max(o.Step, 0), RoundLarge)
	o.MaxReplays = cmp.Or(max(o.MaxReplays, 0), DefaultMaxReplays)
	worst, err := p.searchEachRule(o, func(b *sweeps) (SearchResult, error) { return b.all() })
	return worst.SweepResult, err
}

// searchEachRule runs the self-check, and then a search under each tie rule; see searchWorstRule.
func (p *Program) searchEachRule(o SweepOptions, search func(*sweeps) (SearchResult, error)) (SearchResult, error) {
	var steps int64
	worst, err := searchWorstRule(o, func(o SweepOptions) (r SearchResult, err error) {
		m := &meter{most: cmp.Or(o.MaxWork, maxWork), stop: o.Stop}
		defer func() { steps += m.earlier + m.work }()
		check, checkSteps := p.selfCheck(o.Recorded, m)
		switch {
		case m.over():
			return r, m.gaveUp("to check the recording")
		case check.Mismatches > 0:
			r.SelfCheckMismatches = check.Mismatches
			return r, nil
		case p.oomAt >= 0:
			return r, fmt.Errorf("the recording ends in an out-of-memory error at event %d: record without a quota", p.oomAt)
		case o.Settings.ZeroFraction:
			return r, ErrUncapped
		}
		return search(&sweeps{p: p, o: &o, least: p.lowest(&o), checkSteps: checkSteps, meter: m})
	})
	worst.Work = steps / opSteps
	return worst, err
}

// sweeps are the sweeps of one program under all layouts.
type sweeps struct {
	p          *Program
	o          *SweepOptions
	least      int64 // see Program.lowest
	checkSteps int   // ops that the self-check executed
	meter      *meter
}

// start returns a sweeper that has begun under the driver's layout, or under the cheapest if addresses do not matter.
func (b *sweeps) start() (*sweeper, error) {
	s := b.sweeper(b.o.Settings.cheapestLike(LayoutDriver))
	return s, s.begin()
}

// all sweeps under the driver's layout, and under the others as far as it takes
// to know whether they differ.
func (b *sweeps) all() (SearchResult, error) {
	first, err := b.start()
	if err != nil {
		return SearchResult{}, err
	}
	if err := first.walk(); err != nil {
		return SearchResult{}, err
	}
	return b.compareLayouts(first)
}

// compareLayouts returns the map of a sweeper that has walked, and says whether the other layouts give another.
func (b *sweeps) compareLayouts(first *sweeper) (SearchResult, error) {
	byAge := b.o.Settings.ignoresAddresses()
	result := first.result
	result.Steps = b.checkSteps + first.steps
	for _, layout := range otherLayouts {
		if !first.decided || b.o.OneLayout || byAge || result.LayoutSensitive {
			break
		}
		other := b.sweeper(layout)
		other.against = &result
		if err := other.begin(); err != nil {
			return SearchResult{}, err
		}
		if err := other.walk(); err != nil {
			return SearchResult{}, err
		}
		result.Steps, result.LayoutSensitive = result.Steps+other.steps, other.differs
	}
	return SearchResult{SweepResult: result}, nil
}

// otherLayouts begins with the likeliest to differ from the driver's (see Cost in the package comment).
var otherLayouts = []Layout{LayoutDescending, LayoutReuse, LayoutAscending}

// At is the path that a quota takes, found in Map. False says that the quota
// lies below the map, where all fail, or above the card's total.
func (r *SweepResult) At(quota int64) (Interval, bool) {
	for _, v := range r.Map {
		if v.From <= quota && quota < v.To {
			return v, true
		}
	}
	return Interval{}, false
}

// EdgeWithin is whether a quota no further than margin from this one comes to
// another outcome than it.
func (r *SweepResult) EdgeWithin(quota, margin int64) bool {
	at, _ := r.At(quota)
	bottom := int64(0)
	for _, v := range r.Map {
		if v.Pass != at.Pass && v.From <= quota+margin && v.To > quota-margin {
			return true
		}
		bottom = v.From
	}
	return at.Pass && quota-margin < bottom
}
