package recommend

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// A fleet's answer for a set of sizes is at least each member's own quota, and is trusted only if all of those are.
// A set may have millions of members, and a quota may take a replay. So the served formula speaks for all members
// that it shows to be covered, and only the others are asked about. For steps of different sizes, see
// models.StepsOfSet.

const (
	// surveyWork is how many events the replays for one set may take, which is about half a second. It is not a time,
	// so that every coordinator gives the same answer.
	surveyWork = 1 << 24
	// workPerMember is what a quota costs besides its replays.
	workPerMember = 1 << 12
)

// row is some members of a set. None is shorter or has a smaller batch size than the one before it.
type row struct {
	// first and last are the arguments of at for the smallest and the largest member.
	first, last int
	at          func(int) facts.Size
}

func rowOf(sizes []facts.Size) row {
	return row{0, len(sizes) - 1, func(i int) facts.Size { return sizes[i] }}
}

func (r row) split() (lower, upper row) {
	middle := r.first + (r.last-r.first)/2
	return row{r.first, middle, r.at}, row{middle + 1, r.last, r.at}
}

// domain returns the smallest one that has all members.
func (r row) domain() proto.Domain {
	smallest := r.at(r.first)
	largest := r.at(r.last)
	return proto.Domain{
		SeqLen: proto.Range{smallest.SeqLen, largest.SeqLen},
		Batch:  proto.Range{smallest.Batch, largest.Batch},
	}
}

// survey goes through the members of one set.
type survey struct {
	asked *openQuestion
	// steps is from the answer for the largest member.
	steps models.StepsOfSet
	// isDownward begins with the largest member.
	isDownward bool
	// isSettled reports whether the answer of the formulas for some members leaves nothing to ask about them.
	isSettled func(bound boundary.Finding) bool
	// visit gets the answer for each other member, and returns false to end the survey.
	visit func(size facts.Size, f boundary.Finding, err error) bool

	work int64
	// hasSkipped says that some members got no answer, because they have no formula and the work was spent.
	hasSkipped bool
}

// walk visits the members of a row that the formulas do not settle. Once the work is spent, a member's formula takes
// the place of its quota. It returns false if the survey has ended.
func (s *survey) walk(r row) bool {
	if r.first > r.last {
		return true
	}
	bound, coverage := s.asked.boundByFormulas(r.domain(), models.Options{OfSet: s.steps})
	isSpent := s.work >= surveyWork
	size := r.at(r.first)
	switch {
	case coverage == coversAll && s.isSettled(bound):
		return true
	case coverage == coversNone && isSpent:
		s.hasSkipped = true
		return true
	case r.first == r.last && isSpent:
		return s.visit(size, bound, nil)
	case r.first == r.last:
		f, err := s.ask(size)
		return s.visit(size, f, err)
	}
	lower, upper := r.split()
	if s.isDownward {
		return s.walk(upper) && s.walk(lower)
	}
	return s.walk(lower) && s.walk(upper)
}

func (s *survey) ask(size facts.Size) (boundary.Finding, error) {
	settings := s.asked.main.Models.Settings
	isQuickExact := settings.MaxSplit == 0 && settings.GCThreshold == 0
	s.work += workPerMember * int64(len(s.asked.parts))
	return s.asked.find(size, models.Options{Quick: isQuickExact, OfSet: s.steps, Work: &s.work}, findSingle)
}

// listDoubts returns a warning if the survey has left members out.
func (s *survey) listDoubts() warning.List {
	if !s.hasSkipped {
		return nil
	}
	return warning.List{wording.UncheckedMembers()}
}

// shortfall is what the answer for a set lacks to cover its members.
type shortfall struct {
	set boundary.Finding
	// raise lifts the set to the member that needs most, and highRuns names the runs behind that member's quota.
	raise    sizing.Margin
	highRuns warning.List
	// doubts are those of the members, as far as the set has none of their kind.
	doubts warning.List
	// neediest has the highest boundary among the members that were asked about.
	neediest boundary.Finding
}

// findShortfall holds the answer for a set against its members, which may come in several rows.
func (oq *openQuestion) findShortfall(set boundary.Finding, rows ...row) *shortfall {
	lack := &shortfall{set: set}
	members := survey{asked: oq, isDownward: true, isSettled: lack.isSettled, visit: lack.add}
	members.steps = set.DescribeSteps()
	for _, r := range rows {
		members.walk(r)
	}
	if !lack.isInDoubt() {
		lack.addDoubts(members.listDoubts())
	}
	return lack
}

// excessOf returns the most by which one of a member's amounts exceeds that of the set.
func (s *shortfall) excessOf(member boundary.Finding) proto.Bytes {
	excess := member.Quota - s.set.Quota
	if s.set.AllocatorCap > 0 && s.set.Reserve > 0 {
		excess = max(excess, member.AllocatorCap-s.set.AllocatorCap, member.Reserve-s.set.Reserve)
	}
	return excess
}

func (s *shortfall) isSettled(bound boundary.Finding) bool {
	addsDoubt := len(bound.Warnings.Strict()) > 0 && !s.isInDoubt()
	return s.excessOf(bound) <= s.raise.Bytes && !addsDoubt
}

func (s *shortfall) isInDoubt() bool { return len(s.set.Warnings.With(s.doubts...).Strict()) > 0 }

func (s *shortfall) add(size facts.Size, member boundary.Finding, err error) bool {
	if err != nil {
		if !s.isInDoubt() {
			s.addDoubts(warning.List{wording.UnansweredMember(size.SeqLen, size.Batch)})
		}
		return true
	}
	s.addDoubts(member.Warnings.Doubts())
	if member.Basis != answer.BasisCoefficients && member.Boundary > s.neediest.Boundary {
		s.neediest = member
	}
	if excess := s.excessOf(member); excess > s.raise.Bytes {
		why := fmt.Sprintf("to reach the cap recommended for length %d at batch %d alone", size.SeqLen, size.Batch)
		s.raise = sizing.Margin{Rule: sizing.OtherInputs, Bytes: excess, Why: why}
		s.highRuns = member.Warnings.Only(warning.HighRun)
	}
	return true
}

// addDoubts keeps one of each kind, since those of different members may differ in their amounts.
func (s *shortfall) addDoubts(doubts warning.List) {
	for _, doubt := range doubts {
		if !s.set.Warnings.Has(doubt.Code) && !s.doubts.Has(doubt.Code) {
			s.doubts = s.doubts.With(doubt)
		}
	}
}

// warn returns the raised answer for the set with the warnings of its members.
func (s *shortfall) warn(raised boundary.Finding) answer.Recommendation {
	doubts := s.doubts
	if raised.Warnings.With(doubts...).Has(warning.BeyondSweep, warning.SweepFailed) { // those say what to do
		doubts = lists.Keep(doubts, func(w warning.Warning) bool { return w.Reason != wording.Untested().Reason })
	}
	return raised.Warn(doubts...).Warn(s.highRuns...).Finish()
}
