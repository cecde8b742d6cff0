// Package fitting decides what one fit of a group's cap and reserve stores, and which check runs it asks for. It takes
// each size's evidence from package recommend and the formulas from package envelope. It commits nothing; package
// predict does that.
//
// Start reading at Open, then PlanChecks and Finished.
package fitting

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// draftInputs is added to the inputs of a draft, so that the planner still finds the full fit due.
const draftInputs = "-draft"

// Fit is one fit of a group. It serves one goroutine.
type Fit struct {
	plan.Fit

	view    registry.View
	reader  facts.Reader
	answers recommend.Group
	group   envelope.Group
	// draft is a quick survey with a larger margin.
	draft func() []envelope.Formula
}

// Open prepares a fit. It returns false if the fleet no longer has the group's cells.
func Open(source *recommend.Source, planned plan.Fit) (*Fit, bool) {
	answers, isKnown := source.OpenGroup(planned.Key.Origin, planned.Key.QuotaKind, planned.Group)
	if !isKnown {
		return nil, false
	}
	f := &Fit{Fit: planned, view: source.View, reader: source.Reader, answers: answers}
	growth := answers.Models.Growth()
	f.group = envelope.Group{
		Cell:     planned.Records[0].ReplayedCell(),
		Swept:    lists.Map(f.listSwept(), sizeOf),
		Holes:    answers.ListHoles(),
		Find:     answers.Evidence,
		Stop:     source.Stop,
		Events:   growth.Events(),
		Fixed:    growth.Fixed,
		Card:     answers.CardTotal(),
		MaxPower: growth.MaxPower,
	}
	f.group.HasUnevenSteps = answers.MayHaveUnevenSteps()
	if planned.IsOutdated {
		f.group.Find = answers.EvidenceBeforeGrowth
	}
	f.group.Others = f.listOthers()
	f.group.Regions = listRegions(answers.Models.Jumps())
	quick := f.group
	quick.Draft = true
	f.draft = sync.OnceValue(func() []envelope.Formula { return envelope.Fit(quick) })
	return f, true
}

// listSwept returns the cells that set the formulas' range. Those of cancelled sweeps do not widen a finished formula,
// but they remain evidence.
func (f *Fit) listSwept() []*registry.Record {
	swept := lists.Keep(f.Records, plan.HasBoundary)
	served := f.view.Coefficients[f.Key]
	if !served.IsFinished() {
		return swept
	}
	sizes := formulaset.Set(served.Models).Sizes()
	wanted := lists.Keep(swept, func(rec *registry.Record) bool {
		return !f.view.IsAbandoned(rec) || sizes.Contains(rec.Cell.SeqLen, rec.Cell.Batch)
	})
	if len(wanted) == 0 {
		return swept
	}
	return wanted
}

// listEdgesOfExcess returns the corners of the sizes that high runs raise. Quotas jump there, so a sample must have
// them.
func (f *Fit) listEdgesOfExcess() (corners []envelope.Size) {
	span := formulaset.Sizes(lists.Map(f.group.Swept, envelope.Size.Domain))
	if len(span) == 0 {
		return nil
	}
	for _, higher := range f.answers.Higher() {
		if raises.FindSurplus(f.answers.Finder, higher.Need).Bytes <= registry.Tolerance {
			continue
		}
		for _, d := range higher.Reach().Within(span.Span()) {
			for _, length := range d.SeqLen {
				corners = append(corners, envelope.Size{SeqLen: length, Batch: d.Batch[0]})
				corners = append(corners, envelope.Size{SeqLen: length, Batch: d.Batch[1]})
			}
		}
	}
	return corners
}

// listOthers returns the other sizes that every sample must have: those with a cell of the group, or with a run under
// any settings.
func (f *Fit) listOthers() (others []envelope.Size) {
	isListed := map[envelope.Size]bool{}
	for _, at := range f.group.Swept {
		isListed[at] = true
	}
	sizes := lists.Map(slices.Concat(f.Records, f.Checks, f.Failed, f.Related), sizeOf)
	for _, need := range f.answers.Needs() {
		if need.AtLeast() > 0 {
			sizes = append(sizes, need.Size)
		}
	}
	steps := slices.Concat(listFirstSteps(f.answers.Models.Jumps()), f.listSizesAfterRuns())
	for _, at := range slices.Concat(sizes, f.listEdgesOfExcess(), steps) {
		if !isListed[at] {
			isListed[at] = true
			others = append(others, at)
		}
	}
	return others
}

func sizeOf(rec *registry.Record) envelope.Size {
	return envelope.Size{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch}
}

// IsSlow reports whether the full fit takes so long that something should be served meanwhile.
func (f *Fit) IsSlow() bool { return f.group.IsSlow() }

// Draft returns quick formulas as they are stored. They serve until the group's first fit has finished.
func (f *Fit) Draft() ([]proto.Coefficients, error) { return f.describe(f.draft(), nil) }

// Finished returns the finished formulas as they are stored. None of their pieces has both sizes that runs vouch for
// and others.
func (f *Fit) Finished() ([]proto.Coefficients, error) {
	g := f.group
	g.Vouched = f.answers.Models.Vouched().Range
	formulas := envelope.Fit(g)
	return f.describe(formulas, f.findStepsMargin(formulas))
}

func (f *Fit) describe(
	formulas []envelope.Formula, forSteps *proto.StepsMargin,
) (items []proto.Coefficients, err error) {
	needs := f.listNeeds(formulas)
	for _, formula := range formulas {
		c := formula.Coefficients
		c.Group = f.Group
		c.QuotaKind = f.Key.QuotaKind
		c.Origin = f.Key.Origin
		model := f.describeModel(formula)
		model.UnevenSteps = forSteps
		c.Model, err = json.Marshal(model)
		if err != nil {
			return nil, fmt.Errorf("encode the formula for the %s: %w", c.Target, err)
		}
		items = append(items, c)
	}
	return formulaset.Set(items).WithNeeds(f.describeSurvey(needs))
}

// describeModel stores a verdict, which pins and exports keep.
func (f *Fit) describeModel(formula envelope.Formula) proto.LimitModel {
	model := proto.LimitModel{
		Margins:   formula.Margins,
		Inputs:    f.Inputs,
		Programs:  f.answers.ListModelDigests(),
		MissShare: formula.MissShare,
		Draft:     formula.Draft,
	}
	known := f.answers.Knowledge
	doubts := models.ListDoubts(known, f.answers.Models.Vouched(), f.answers.Models.Checks(), formula.Domain)
	if formula.Draft {
		model.Inputs += draftInputs
		doubts = doubts.With(wording.Draft())
	}
	model.Checked = doubts.ApplyVerdict(models.CountChecks(f.answers.Checks(), formula.Domain))
	model.Checked.Replays = formula.Replays
	return model
}
