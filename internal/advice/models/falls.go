package models

import (
	"errors"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// The cells around a size say nothing of it if the job's memory falls between them. The bounds in this file keep an
// estimate above what the job needs before such a fall.

// BoundOverJumps returns what a memory model with several sides gives a size, even if it is too inexact to be trusted.
// It is 0 without one. The error says that there is one, which could not be replayed.
func (s *Set) BoundOverJumps(r Request) (proto.Bytes, error) {
	if s.jumps().Count() == 0 || !s.CanReplay(r) {
		return 0, nil
	}
	var failure error
	for _, c := range s.candidates() {
		if c.program == nil || c.program.Jumps.Count() == 0 || !c.Covers(s.Cell(r.Size)) {
			continue
		}
		p, err := s.replayer().Predict(c.Model, s.modelQuestion(r))
		if err == nil {
			return p.Boundary.Boundary, nil
		}
		if !errors.Is(err, allocator.ErrOutOfDomain) {
			failure = err
		}
	}
	return 0, failure
}

// BoundBeforeFalls returns what a size may need if it lies before a fall that the memory model has missed, or 0. No
// larger run says that, so the last one before the fall is scaled up: with the batch size and the square of the length.
func (s *Set) BoundBeforeFalls(size facts.Size) (most proto.Bytes) {
	for _, fall := range s.missedFalls() {
		if !fall.MayPrecede(jumps.Size(size)) {
			continue
		}
		from := fall.Before
		fixed := min(from.Peak, int64(s.growth().Fixed))
		longer := float64(size.SeqLen) / float64(from.SeqLen)
		factor := longer * longer * float64(size.Batch) / float64(from.Batch)
		most = max(most, proto.Bytes(fixed)+proto.Bytes(factor*float64(from.Peak-fixed)))
	}
	return s.underQuotaKind(most)
}

func (s *Set) findMissedFalls() []jumps.Fall {
	if s.traits().ExactModel {
		return nil
	}
	return lists.Keep(jumps.ListFalls(s.listPeaks()), func(f jumps.Fall) bool {
		return s.sideOf(facts.Size(f.Before.Size)) == s.sideOf(facts.Size(f.After.Size))
	})
}
