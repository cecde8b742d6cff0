package recommend

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
)

// openQuestion is a question with the results that it means. It is safe for concurrent use.
type openQuestion struct {
	source   *Source
	question answer.Question
	match    parts.Match
	parts    []parts.Part
	// main has the results that searches go by.
	main *boundary.Finder
	// opened has a *boundary.Finder for each openedKey, so that a search does not start anew at each size.
	opened sync.Map
	// screens returns the formulas with which the members of a set are screened.
	screens func() []screen
}

type openedKey struct {
	own  *facts.Table
	from parts.Key
}

// open checks a question, and finds its results. The error is a *answer.Refusal.
func (s *Source) open(q answer.Question) (*openQuestion, error) {
	if err := q.Validate(); err != nil {
		return nil, err
	}
	return s.match(s.WithOrigin(q))
}

func (s *Source) match(q answer.Question) (*openQuestion, error) {
	if s.IsBuiltIn {
		return s.matchBuiltIn(q)
	}
	match, err := s.Match(q)
	if err != nil {
		return nil, s.NameCause(q, err)
	}
	oq := &openQuestion{source: s, question: q, match: match, parts: s.List(match.Scope)}
	oq.screens = sync.OnceValue(oq.listScreens)
	oq.main, err = oq.openResults(s.Fleet.Open(match.Main, oq.settings()))
	oq.opened.Store(openedKey{match.Main, parts.Key{Table: match.Main}}, oq.main)
	return oq, err
}

func (oq *openQuestion) settings() facts.Settings {
	q := oq.question
	return facts.Settings{Env: q.Env, Kind: q.Kind, Torch: q.Torch, AskedLimits: oq.match.AskedLimits}
}

func (oq *openQuestion) openResults(situation parts.Situation) (*boundary.Finder, error) {
	place := boundary.Placement{IsOnMeasuredGPU: true}
	return boundary.Open(oq.source.Fleet, situation, oq.question, place, oq.source.Tools)
}

// openFor returns the results that answer for a part.
func (oq *openQuestion) openFor(part parts.Part, from parts.Key) (*boundary.Finder, error) {
	key := openedKey{part.OwnTable(), from}
	if known, isOpen := oq.opened.Load(key); isOpen {
		return known.(*boundary.Finder), nil
	}
	finder, err := oq.openResults(oq.source.OpenFor(part, from, oq.settings()))
	if err == nil {
		oq.opened.Store(key, finder)
	}
	return finder, err
}

// findFunc returns a quota with the raises up to raises.OtherCard.
type findFunc func(*boundary.Query) (boundary.Finding, error)

// recommend returns the answer that holds for all parts.
func (oq *openQuestion) recommend(size facts.Size, o models.Options, find findFunc) (answer.Recommendation, error) {
	f, err := oq.find(size, o, find)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return f.Finish(), nil
}

// find is recommend for a caller that may add warnings.
func (oq *openQuestion) find(size facts.Size, o models.Options, find findFunc) (boundary.Finding, error) {
	answers, err := parts.Ask(oq.parts, func(part parts.Part, from parts.Key) (boundary.Finding, bool, error) {
		finder, err := oq.openFor(part, from)
		if err != nil {
			return boundary.Finding{}, false, err
		}
		q := finder.Ask(size, o)
		f, err := answerPart(raises.Input{Query: q, Part: part}, from, find)
		f.Warnings = oq.source.NameUnswept(finder.Situation, size.Domain(), f.Warnings)
		f.Warnings = oq.source.Advise(finder.Situation.Place().On(part), f.Warnings)
		return f, err == nil && isExact(q, f), err
	})
	if err != nil {
		return boundary.Finding{}, err
	}
	return oq.complete(answers), nil
}

// answerPart returns one part's quota from some results.
func answerPart(in raises.Input, from parts.Key, find findFunc) (boundary.Finding, error) {
	f, err := find(in.Query)
	if err != nil {
		return f, err
	}
	if f.Boundary <= 0 || f.Quota <= 0 {
		return f, answer.Refusef(answer.NotCovered,
			"the stored data (%s) gives an impossible quota of %d bytes: record the cell again",
			f.Basis, int64(f.Quota))
	}
	f = judge(in.Query, f)
	if in.Part.IsFinishedWithout(from) && f.Warnings.Has(warning.BeyondSweep) {
		// No sweep would ever replace this guess about another program.
		return f, answer.Refusef(answer.NotCovered, "no version of the job was swept at this size")
	}
	f = raises.Apply(in, f, raises.TodaysGPUs, raises.StandIn)
	return addRemarks(in.Query, f.Warn(in.Part.Warnings(from)...)), nil
}

// isExact reports whether an answer is as good as any that other results could give. One that was raised above a failed
// run is, however rough. So is one that runs vouch for, and one for a size that these results have swept.
func isExact(q *boundary.Query, f boundary.Finding) bool {
	if f.Drivers[0].Unmeasured || f.Reserve == 0 {
		return false
	}
	isSwept := func(cell *facts.Fact) bool { return cell.IsSwept() && cell.Result != nil && !cell.IsBound() }
	coversFailedRun := sizing.Margins(f.Margins).Total(sizing.FailedRun) > 0
	hasOwnGrounds := coversFailedRun || slices.ContainsFunc(q.OwnHere, isSwept)
	return !f.IsLoose() || f.Warnings.Trusted() || hasOwnGrounds
}

// complete combines the answers of all parts, and adds what holds for the whole.
func (oq *openQuestion) complete(answers []parts.Answered[boundary.Finding]) boundary.Finding {
	f := combine(answers)
	for _, a := range answers {
		f = f.Warn(a.Answer.DoubtBands(f.Quota))
	}
	if !oq.source.IsBuiltIn {
		f = f.Warn(oq.findGaps(f).Warnings()...)
		f = f.Warn(parts.DescribeVersions(oq.source.Fleet, answers), wording.Remark("%s", oq.match.OtherVariants))
		f = f.Warn(oq.source.DescribeStopped(f.Origin, f.GPU, parts.Versions(oq.match.Drivers), f.Workload))
		f = f.Warn(oq.source.DescribeUnreported(f.Origin, f.GPU))
		f = oq.nameLimits(f)
	}
	if !oq.match.NamesSeveralDrivers && len(f.Drivers) == 1 && f.Drivers[0].CarriedFrom == "" {
		f.Drivers = nil
	}
	if f.MixesDrivers() {
		f = f.Remark("for the drivers %s", f.DriverSummary())
	}
	for _, d := range f.Drivers {
		f = f.Remark("%s", d.KeptBy)
	}
	if f.OverCard() {
		f = f.Warn(wording.OverCard(f.CardTotal))
	}
	for i, rule := range f.Article {
		f.Article[i] = judgeRule(f, rule)
	}
	f.Stamp = oq.source.At
	return f
}

func (oq *openQuestion) findGaps(f boundary.Finding) parts.Gaps {
	if isForFleetsCard := oq.question.CardMemory == 0 && oq.question.CardName == ""; isForFleetsCard {
		for i := range f.Covers {
			f.Covers[i].Cap = f.AllocatorCap
			f.Covers[i].Card = cover.ReadingOf(f.CardTotal)
		}
	}
	return oq.source.FindGaps(oq.main.Situation.Place(), parts.Versions(oq.match.Drivers), f.Covers)
}
