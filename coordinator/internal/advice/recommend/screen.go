package recommend

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// coverage says how many of some sizes have a formula in each part of a job.
type coverage int

const (
	coversNone coverage = iota
	coversSome
	coversAll
)

// screen is the caps that are served for one part of a job, from the results that it prefers.
type screen struct {
	part   parts.Part
	finder *boundary.Finder
	caps   formulaset.Set
	// evenCaps lack the margin for steps of different sizes. They are nil if the job has no such steps.
	evenCaps formulaset.Set
}

// listScreens returns one for each part, or nil if a part has no results.
func (oq *openQuestion) listScreens() (screens []screen) {
	for _, part := range oq.parts {
		if len(part.From) == 0 {
			return nil
		}
		finder, err := oq.openFor(part, part.From[0])
		if err != nil {
			return nil
		}

		s := screen{part: part, finder: finder, caps: listServedCaps(finder, lift.Open)}
		if finder.MayHaveUnevenSteps() {
			s.evenCaps = listServedCaps(finder, lift.OpenForEvenSteps)
		}
		screens = append(screens, s)
	}
	return screens
}

// listServedCaps returns the caps for a job's torch, raised to what is known today. It prefers those that were fitted
// under the job's kind of quota.
func listServedCaps(finder *boundary.Finder, open func(*parts.Fleet, *facts.Fit) *lift.Group) (caps formulaset.Set) {
	fits := lists.Keep(finder.Fits(), func(fit *facts.Fit) bool { return finder.UsesTorch(fit.Group().Torch) })
	hasKind := func(fit *facts.Fit) bool { return fit.Key.QuotaKind == finder.Kind }
	if slices.ContainsFunc(fits, hasKind) {
		fits = lists.Keep(fits, hasKind)
	}
	for _, fit := range fits {
		caps = append(caps, open(finder.Fleet(), fit).Serve().Target(proto.TargetCap)...)
	}
	return caps
}

func (s screen) findCoverage(d proto.Domain) coverage {
	sizes := s.caps.Sizes()
	switch {
	case sizes.Covers(d):
		return coversAll
	case len(sizes.Within(d)) > 0:
		return coversSome
	}
	return coversNone
}

// boundByFormulas returns an answer that holds for each size of a domain, if the formulas cover them all. It takes the
// same steps as a quota, so it has the same margins for the question, and the same warnings.
func (oq *openQuestion) boundByFormulas(d proto.Domain, o models.Options) (boundary.Finding, coverage) {
	if len(oq.screens()) == 0 {
		return boundary.Finding{}, coversNone
	}
	least := slices.Min(lists.Map(oq.screens(), func(s screen) coverage { return s.findCoverage(d) }))
	if least != coversAll {
		return boundary.Finding{}, least
	}
	var answers []parts.Answered[boundary.Finding]
	for _, s := range oq.screens() {
		q := s.finder.Ask(facts.Size{SeqLen: d.SeqLen[1], Batch: d.Batch[1]}, o).ForManyInputs()
		if q.LimitsProcess() && !q.Outside.IsKnown() {
			return boundary.Finding{}, coversNone
		}
		find := func(q *boundary.Query) (boundary.Finding, error) { return s.findHighestCap(q, d), nil }
		f, err := answerPart(raises.Input{Query: q, Part: s.part}, s.part.From[0], find)
		if err != nil {
			return boundary.Finding{}, coversNone
		}
		answers = append(answers, parts.Answered[boundary.Finding]{Part: s.part, From: s.part.From[0], Answer: f})
	}
	return oq.complete(answers), coversAll
}

// findHighest returns the most that some caps give in a domain, or 0.
func findHighest(caps formulaset.Set, d proto.Domain) (highest proto.Bytes) {
	for _, c := range caps {
		for _, shared := range (formulaset.Sizes{d}).Within(c.Domain) {
			// No term of a cap shrinks with the size.
			highest = max(highest, c.Bytes(shared.SeqLen[1], shared.Batch[1]))
		}
	}
	return highest
}

// findHighestCap returns the most that the caps give in a domain, with their doubts. q is for its largest size.
func (s screen) findHighestCap(q *boundary.Query, d proto.Domain) boundary.Finding {
	f := boundary.NewFinding(answer.BasisCoefficients, proto.Boundary{})
	f.Allowances.Kind = sizing.Bound
	f.Stream = &answer.Stream{Shortest: d.SeqLen[0], Longest: d.SeqLen[1]} // so that it rests on no single cell
	for _, c := range s.caps {
		if len((formulaset.Sizes{d}).Within(c.Domain)) > 0 {
			f.Torch = cmp.Or(f.Torch, c.Group.Torch)
			f = f.Warn(formulaset.Warnings(c).Doubts()...)
		}
	}

	f.Boundary = findHighest(s.caps, d).RoundUp(f.Step)
	if even := findHighest(s.evenCaps, d).RoundUp(f.Step); q.Options.OfSet.Covers(even) {
		f.Boundary = min(f.Boundary, even+q.Options.OfSet.Margin)
	}

	// A formula reads no trace, so it cannot tell that one is lost.
	for cell := range q.SelectOnlyBisected(d) {
		if !cell.IsUnhinderedBy(proto.QuotaAllocator, f.Boundary) && !q.Ask(cell.Size, q.Options).HasReplay(cell) {
			f = f.Warn(wording.BandsUnknownInRange(cell.SeqLen, cell.Batch))
		}
	}
	if q.LimitsProcess() {
		f.Boundary = (q.UnderQuotaKind(f.Boundary, q.Outside) + sizing.OutsidePyTorch.Fixed()).RoundUp(f.Step)
		if q.Models.Settings.Expandable {
			f.Boundary += sizing.Pages.Fixed()
		}
	}
	return raises.Apply(raises.Input{Query: q}, f, raises.Margins, raises.OtherCard)
}
