package models

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Vouched returns what Vouch says of the job.
func (s *Set) Vouched() facts.Vouched { return s.vouched() }

// Checks returns those of the job.
func (s *Set) Checks() []*facts.Fact { return s.checks() }

// splitRounds groups the check runs of Knowledge.Checks by their round.
func splitRounds(checks []*facts.Fact) [][]*facts.Fact {
	type round struct {
		sweep  proto.MatrixID
		number int
	}
	return lists.Group(checks, func(f *facts.Fact) round { return round{f.Check.Sweep, f.Check.Round} })
}

func isTest(f *facts.Fact) bool    { return f.Check.IsTest }
func hasMissed(f *facts.Fact) bool { return f.Check.HasMissed }

// hasLastRoundMissed reports whether one of the newest check runs needed more than the fleet had said.
func hasLastRoundMissed(checks []*facts.Fact) bool {
	rounds := splitRounds(lists.Keep(checks, isTest))
	return len(rounds) > 0 && slices.ContainsFunc(rounds[len(rounds)-1], hasMissed)
}

// ListDoubts says why a job's runs do not vouch for all sizes of a domain, if they do not. Quotas and formulas both
// take their verdict from it. checks are those of Knowledge.Checks.
func ListDoubts(known *facts.Knowledge, vouched facts.Vouched, checks []*facts.Fact, d proto.Domain) warning.List {
	doubts := doubtHabits(known)
	switch {
	case len(doubts) > 0:
		return doubts
	case known.Origin == proto.OriginImported:
		return doubts.With(wording.UntestedImport())
	case vouched.HasAllRun(d):
		return nil
	case hasLastRoundMissed(checks):
		doubts = doubts.With(wording.MissedChecks())
	}
	if !vouched.Covers(d) {
		doubts = doubts.With(DescribeUntested(known, d))
	}
	return doubts
}

// CountChecks counts some check runs, and those among them that lie in a domain. It gives no verdict.
func CountChecks(checks []*facts.Fact, d proto.Domain) *proto.Checked {
	tests := lists.Keep(checks, isTest)
	inside := lists.Keep(tests, func(f *facts.Fact) bool { return d.Contains(f.SeqLen, f.Batch) })
	return &proto.Checked{
		Runs:           len(tests),
		Misses:         len(lists.Keep(tests, hasMissed)),
		RunsInDomain:   len(inside),
		MissesInDomain: len(lists.Keep(inside, hasMissed)),
	}
}

// RunsBySweep sorts some check runs by the sweep that paid for them.
func (s *Set) RunsBySweep(checks []*facts.Fact) map[proto.MatrixID][]checkruns.Run {
	bySweep := map[proto.MatrixID][]checkruns.Run{}
	for _, f := range checks {
		run := checkruns.Run{Size: f.Size, Round: f.Check.Round, Rejected: !f.Check.IsTest, Misfit: f.IsTooLarge()}
		run.Explored = s.exploring()[f]
		if !run.Misfit {
			run.Used = float64(s.inAllocator(f, f.LeastNeed())) / float64(s.inAllocator(f, f.Check.Cap))
		}
		if f.Check.HasMissed && !run.Misfit {
			run.Shortfall = run.Used - 1
			run.Unexplained = CapAsPredicted(s.BoundaryAt(f.Size)) < s.needOf(f)
		}
		bySweep[f.Check.Sweep] = append(bySweep[f.Check.Sweep], run)
	}
	return bySweep
}

// CapAsPredicted returns the cap that a boundary gets if a trusted memory model predicted it.
func CapAsPredicted(boundary proto.Bytes) proto.Bytes { return capOf(boundary, sizing.Predicted) }

// IsLooseCap reports whether a check run's cap lay so far above its need that it may count against a memory model.
func IsLooseCap(tested, need proto.Bytes) bool {
	return tested > CapAsPredicted(need+need/tolerance.High)
}

func capOf(boundary proto.Bytes, kind sizing.Kind) proto.Bytes {
	return sizing.Size(sizing.Evidence{Boundary: boundary, Kind: kind}, cards.Card{}).Quota
}

// ModelShare returns the share by which a memory model's prediction for a size is raised, because check runs kept
// missing. In the gap of a jump, those that explored such gaps count too.
func (s *Set) ModelShare(size facts.Size) float64 {
	if s.IsInGap(size) {
		return s.gapShare()
	}
	return s.modelShare()
}

func (s *Set) findModelShare(checks []*facts.Fact) (share float64) {
	bySweep := s.RunsBySweep(checks)
	for _, id := range slices.Sorted(maps.Keys(bySweep)) { // in a fixed order, so that the sum is always the same
		mayHaveMore := len(bySweep[id]) < s.known.MostChecksOf(id)
		share += checkruns.MissShare(bySweep[id], mayHaveMore)
	}
	return share
}
