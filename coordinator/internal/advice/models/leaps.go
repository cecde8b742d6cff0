package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// The memory model of a job whose workspaces leap from one size to the next leaves those out; see allocator.Leaps.

// findLeaps returns those of a model. They are cached, so that a question whose replay is cached needs nothing from the
// trace store.
func (s *Set) findLeaps(c candidate) (allocator.Leaps, error) {
	if c.Load == nil || !c.program.Usable() {
		return allocator.Leaps{}, nil
	}
	if leaps, isKnown := s.Cache.leaps.Get(c.Digest); isKnown {
		return leaps, nil
	}
	family, err := c.Load()
	if err != nil {
		return allocator.Leaps{}, err
	}
	s.Cache.leaps.Put(c.Digest, family.Leaps(), 0, cache.Limit{Values: mostVerdicts})
	return family.Leaps(), nil
}

// KnowsLeaps reports whether AllowForLeaps is complete. It is not while one of the job's memory models cannot be read.
func (s *Set) KnowsLeaps() bool {
	return !slices.ContainsFunc(s.candidates(), func(c candidate) bool {
		_, err := s.findLeaps(c)
		return err != nil
	})
}

// AllowForLeaps returns the margin that a boundary needs for the workspaces that the job's memory models leave out, as
// far as it KnowsLeaps.
func (s *Set) AllowForLeaps(boundary proto.Bytes) (margin proto.Bytes) {
	for _, c := range s.candidates() {
		if leaps, err := s.findLeaps(c); err == nil && !leaps.IsZero() {
			margin = max(margin, sizing.AllowForLeaps(leaps, boundary-s.growth().Fixed))
		}
	}
	return margin
}

// findPeakWithoutLeaps returns the peak of a recorded cell's tensors. Workspaces that leap would pass for bends.
func (s *Set) findPeakWithoutLeaps(f *facts.Fact) proto.Bytes {
	c := s.findModel(f.Size)
	if c == nil {
		return tensorsOf(f)
	}
	if leaps, err := s.findLeaps(*c); err != nil || leaps.IsZero() {
		return tensorsOf(f)
	}
	peak, _ := s.PredictPeaks(f.Size)
	return facts.Lowest(peak, tensorsOf(f))
}

// showsNeed reports whether a cell's result can be held against a model. That of a check run which has adapted is only
// the cap that it passed under. And a replay needs all workspaces, even those that the model leaves out.
func showsNeed(f *facts.Fact, leaps allocator.Leaps) bool {
	isOnlyCap := f.Check != nil && f.State == proto.CellAdaptive && f.Boundary() == f.Check.Cap
	return !isOnlyCap && (leaps.IsZero() || f.IsTested())
}
