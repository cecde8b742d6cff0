package recommend

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
)

// mostLimitChoices bounds the work for a question that none of many swept values can vouch for.
const mostLimitChoices = 4

// tryLimits answers a question from the smallest values of its job's upper limits that give a trusted answer. So a
// value that is still being swept, or was measured only at other sizes, takes no answer away. If none does, it returns
// what the smallest listed values give.
func (s *Source) tryLimits(
	q answer.Question, ask func(answer.Question) (answer.Recommendation, error),
) (answer.Recommendation, error) {
	choices := s.ListLimitChoices(s.WithOrigin(q))
	if len(choices) < 2 {
		return ask(q)
	}

	var usual *answer.Recommendation
	for _, choice := range choices[:min(len(choices), mostLimitChoices)] {
		chosen := q
		chosen.SweptLimits = choice.Values
		r, err := ask(chosen)
		if (err == nil && r.Trusted) || answer.IsRefusal(err, answer.NothingFits) {
			return r, err
		}
		if err == nil && choice.IsListed && usual == nil {
			usual = &r
		}
	}

	if usual == nil {
		return ask(q)
	}
	return *usual, nil
}

// nameLimits gives a finding the values of the upper limits that were asked for, and says which ones it comes from.
func (oq *openQuestion) nameLimits(f boundary.Finding) boundary.Finding {
	checks := oq.main.LimitChecks()
	if len(checks) == 0 {
		return f
	}

	asked := oq.match.AskedLimits
	f.Params = variant.WithValues(f.Params, asked)
	f.UpperLimits = map[string]int{}
	for _, check := range checks {
		isSmaller := asked[check.Name] > 0 && asked[check.Name] < check.Value
		if isSmaller {
			f = f.Warn(wording.FromUpperLimit(check.Name, check.Value))
		}
		if isSmaller || check.Holds() {
			f.UpperLimits[check.Name] = check.Value
		}
	}
	return f
}
