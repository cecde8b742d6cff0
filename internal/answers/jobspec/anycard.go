package jobspec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// ErrSeveralCards is returned when a job's card is not certain, and its cap could only be a fraction.
var ErrSeveralCards = errors.New("no fraction of the card is right on each")

// EnforceOnEach is Enforce for a job that may land on any of several cards, given the answer for each. It gets the
// largest quota, and a reserve that is enough for that on all of them.
func EnforceOnEach(answers []answer.Recommendation, o Options, hook bool) (Spec, error) {
	if len(answers) == 1 {
		return Enforce(answers[0], o, hook)
	}
	largest := slices.MaxFunc(answers, func(a, b answer.Recommendation) int { return cmp.Compare(a.Quota, b.Quota) })
	isCap := largest.QuotaKind == proto.QuotaAllocator
	if isCap && !hook {
		return Spec{}, ErrSeveralCards
	}
	var warnings []string
	smallest := answers[0]
	for _, r := range answers {
		if r.Reserve == 0 || r.CardTotal == 0 {
			return Spec{}, fmt.Errorf("it is not known how much of a %s the job takes", nameCard(r))
		}
		largest.Reserve = max(largest.Reserve, r.Reserve+largest.Quota-r.Quota)
		if r.CardTotal < smallest.CardTotal {
			smallest = r
		}
		warnings = lists.AddNew(warnings, r.Warnings()...)
	}
	o.Card = cards.Card{Name: nameCard(smallest), Usable: smallest.CardTotal}
	o.isHookOnly = isCap
	s, err := Enforce(largest, o, hook)
	s.Warnings = warnings
	if err != nil || !isCap {
		return s, err
	}
	vars := s.mapVars()
	if o.Reporting != nil {
		vars[jobreport.EnvJob] = o.Reporting.describe(largest, answers).Encode()
	}
	s.setVars(vars)
	return s, nil
}

// nameCard returns the card that an answer is for, which need not be the one that was measured.
func nameCard(r answer.Recommendation) string { return cmp.Or(r.CardName, r.GPU) }
