package recommend

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
)

// job is a question with the results that it means. It is safe for concurrent use.
type job struct {
	source   *Source
	question answer.Question
	match    parts.Match
	parts    []parts.Part
	// main has the results that searches go by.
	main *boundary.Job
	// opened has a *boundary.Job for each openedKey, so that a search does not start anew at each size.
	opened sync.Map
	// screens returns the formulas with which the members of a set are screened.
	screens func() []screen
}

type openedKey struct {
	own  *facts.Table
	from parts.Key
}

// open checks a question, and finds its results. The error is a *answer.Refusal.
func (s *Source) open(q answer.Question) (*job, error) {
	if err := q.Validate(); err != nil {
		return nil, err
	}
	return s.match(s.WithOrigin(q))
}

func (s *Source) match(q answer.Question) (*job, error) {
	if s.IsBuiltIn {
		return s.matchBuiltIn(q)
	}
	match, err := s.Match(q)
	if err != nil {
		return nil, s.NameCause(q, err)
	}
	j := &job{source: s, question: q, match: match, parts: s.List(match.Scope)}
	j.screens = sync.OnceValue(j.listScreens)
	j.main, err = j.openResults(s.Fleet.Open(match.Main, j.settings()))
	j.opened.Store(openedKey{match.Main, parts.Key{Table: match.Main}}, j.main)
	return j, err
}

func (j *job) settings() facts.Settings {
	return facts.Settings{Env: j.question.Env, Kind: j.question.Kind, Torch: j.question.Torch}
}

func (j *job) openResults(results parts.Job) (*boundary.Job, error) {
	return boundary.Open(j.source.Fleet, results, j.question, boundary.Placement{IsOnMeasuredGPU: true}, j.source.Tools)
}

// openFor returns the results that answer for a part.
func (j *job) openFor(part parts.Part, from parts.Key) (*boundary.Job, error) {
	key := openedKey{part.OwnTable(), from}
	if known, isOpen := j.opened.Load(key); isOpen {
		return known.(*boundary.Job), nil
	}
	results, err := j.openResults(j.source.OpenFor(part, from, j.settings()))
	if err == nil {
		j.opened.Store(key, results)
	}
	return results, err
}

// finder returns a quota with the raises up to raises.OtherCard.
type finder func(*boundary.Query) (boundary.Finding, error)

// recommend returns the answer that holds for all parts.
func (j *job) recommend(size facts.Size, o models.Options, find finder) (answer.Recommendation, error) {
	f, err := j.find(size, o, find)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return f.Finish(), nil
}

// find is recommend for a caller that may add warnings.
func (j *job) find(size facts.Size, o models.Options, find finder) (boundary.Finding, error) {
	answers, err := parts.Ask(j.parts, func(part parts.Part, from parts.Key) (boundary.Finding, bool, error) {
		results, err := j.openFor(part, from)
		if err != nil {
			return boundary.Finding{}, false, err
		}
		q := results.Ask(size, o)
		f, err := answerPart(raises.Input{Query: q, Part: part}, from, find)
		f.Warnings = j.source.NameUnswept(results.Job, size.Domain(), f.Warnings)
		return f, err == nil && isExact(q, f), err
	})
	if err != nil {
		return boundary.Finding{}, err
	}
	return j.complete(answers), nil
}

// answerPart returns one part's quota from some results.
func answerPart(in raises.Input, from parts.Key, find finder) (boundary.Finding, error) {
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
	if from.Torch != "" && in.HasOwnTorch && raises.MeasuredTorch(in.Job, f) == from.Torch {
		f.Torch = from.Torch
	}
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
func (j *job) complete(answers []parts.Answered[boundary.Finding]) boundary.Finding {
	f := combine(answers)
	if !j.source.IsBuiltIn {
		f = f.Warn(j.findGaps(f).Warnings()...)
		f = f.Warn(parts.DescribeVersions(answers), wording.Remark("%s", j.match.OtherVariants))
		f = f.Warn(j.source.DescribeStopped(f.Origin, f.GPU, parts.Versions(j.match.Drivers), f.Workload))
		f = f.Warn(j.source.DescribeUnreported(f.Origin, f.GPU))
	}
	if !j.match.NamesSeveralDrivers && len(f.Drivers) == 1 && f.Drivers[0].CarriedFrom == "" {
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
		f.Article[i] = judgeRule(f.Recommendation, rule)
	}
	f.Stamp = j.source.At
	return f
}

func (j *job) findGaps(f boundary.Finding) parts.Gaps {
	if isForFleetsCard := j.question.CardMemory == 0 && j.question.CardName == ""; isForFleetsCard {
		for i := range f.Covers {
			f.Covers[i].Cap = f.AllocatorCap
			f.Covers[i].Card = cover.ReadingOf(f.CardTotal)
		}
	}
	return j.source.FindGaps(f.Origin, f.GPU, parts.Versions(j.match.Drivers), f.Covers)
}
