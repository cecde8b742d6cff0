package boundary

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Describe returns all that decides the margins of a finding.
func (q *Query) Describe(f Finding) sizing.Evidence {
	e := f.Allowances
	wasRun := slices.ContainsFunc(q.Here, func(cell *facts.Fact) bool {
		return cell.Recording != nil || (cell.IsTested() && cell.IsBound() == f.AtMost)
	})
	switch {
	case f.Basis == answer.BasisNeighbour || f.Extrapolated:
		e.Fixed = q.Models.Growth().Fixed
		e.Missed = q.Models.EstimateShare()
	case e.Kind != sizing.Bound && (f.Stream != nil || !wasRun):
		e.Missed = q.Models.ModelShare(q.Size)
	}
	e.ForGuesses = max(e.ForGuesses, q.allowForLeaps(f))
	if q.Margin() == nil && f.Basis != answer.BasisCoefficients {
		highest, recordings := q.findHighestBoundary(f.Step)
		why := fmt.Sprintf("the largest of %d recordings of this cell needs %s", recordings, highest)
		switch recordings {
		case 0:
			why = fmt.Sprintf("this cell was predicted to need %s", highest)
		case 1:
			why = fmt.Sprintf("a replay of this cell's recording needs %s", highest)
		}
		// A recording has the usual workspaces, for which a job that can do without them has its margin already.
		more := highest - f.Boundary - e.Added(sizing.Workspaces)
		// What high runs have added to the boundary is a part of the noise.
		if rest := q.Noise() - f.Excess; rest > more {
			more = rest
			why = fmt.Sprintf("the job takes up to %s more in some runs than in others", q.Noise())
		}
		e = e.Add(sizing.OtherRuns, more, why)
	}
	hasPageMargin := f.Basis == answer.BasisTranslated || f.Basis == answer.BasisCoefficients
	derivesCap := q.LimitsProcess() && q.Outside.IsKnown()
	switch {
	case !q.Models.Settings.Expandable || hasPageMargin:
	case derivesCap:
		e = e.Allow(sizing.Pages, "under a cap, expandable segments may need one page more than they reserve")
	case q.Varies() || slices.ContainsFunc(q.OwnHere, hasDeviated):
		e = e.Allow(sizing.Pages, "the job varies from run to run, and even smaller tensors may touch one page more")
	}
	e.Boundary = f.Boundary
	e.Step = f.Step
	e.WholeProcess = q.LimitsProcess()
	e.Asked = q.Margin()
	e.MeasuredOn = q.MeasuredCard()
	if e.Kind != sizing.Bound {
		e.FailBands = slices.Concat(f.FailBands, q.listPredictedBands())
	}
	if q.Outside.IsKnown() {
		e.Outside = new(q.Outside.Most)
	}
	if q.Twin != nil {
		e.Compared = findAllowance(q.Group.Workload.Name, q.Card.Asked, f.Boundary)
	}
	return e
}

// allowForLeaps returns a finding's margin for workspaces that leap. A recording of its own size shows those, and a
// formula has the margin already.
func (q *Query) allowForLeaps(f Finding) proto.Bytes {
	fromOtherSizes := []answer.Basis{answer.BasisProgram, answer.BasisNeighbour, answer.BasisStream}
	isRecorded := slices.ContainsFunc(q.Here, func(cell *facts.Fact) bool { return cell.Recording != nil })
	if f.Allowances.Kind == sizing.Bound || (isRecorded && !slices.Contains(fromOtherSizes, f.Basis)) {
		return 0
	}
	return q.Models.AllowForLeaps(f.Boundary)
}

// hasDeviated reports whether a cell's test run did otherwise than predicted, and no run has confirmed that yet.
func hasDeviated(cell *facts.Fact) bool {
	return cell.PredictedFrom() == proto.FromProbe && !cell.IsTested()
}

// findAllowance returns how much more a built-in workload needed on a card's virtual twin than on a virtual H200. It is
// nil if that card was never compared.
func findAllowance(workload string, card cards.Card, boundary proto.Bytes) map[string]answer.Margin {
	model, _ := cards.Lookup(card.Name)
	allowance, isCompared := workloads.Allowances()[model.Name]
	if !isCompared {
		return nil
	}
	return map[string]answer.Margin{model.Name: {
		Rule:  sizing.OtherGPU,
		Bytes: (boundary / 1000 * proto.Bytes(allowance.PerMille[workload])).RoundUp(proto.DefaultStep),
		Why:   "a virtual " + model.Name + " needed this much more than a virtual H200",
	}}
}

// findHighestBoundary returns the highest boundary among all recordings of the size, and their number. Identical runs
// can differ by a few MiB, because the driver assigns other addresses.
func (q *Query) findHighestBoundary(step proto.Bytes) (highest proto.Bytes, recordings int) {
	for _, cell := range q.Here {
		// A search in coarser steps gives a higher result only through rounding.
		if !q.Owns(cell) || cell.Cell.QuotaKind != q.Kind || cell.Cell.Step > step {
			continue
		}
		if !cell.IsBound() && !q.IsOfReplacedModel(cell) {
			highest = max(highest, cell.Predicted().Boundary.Boundary, cell.Boundary())
		}
		traces := cell.Traces()
		recordings += len(traces)
		// A single trace is in the stored prediction already. A plain bisection has none, and may have stopped below
		// a fail band that only a replay shows.
		if len(traces) > 1 || cell.Traits.IsOnlyBisected {
			highest = max(highest, q.replayAll(cell, step))
		}
	}
	return highest, recordings
}

// listPredictedBands returns the quotas under which replays of the size failed although a lower one worked. A binary
// search with real runs can miss them.
func (q *Query) listPredictedBands() (bands []proto.Band) {
	for _, cell := range q.Here {
		if q.HasSettings(cell) && cell.Cell.QuotaKind == q.Kind && cell.Prediction != nil {
			bands = append(bands, cell.Prediction.FailBands...)
		}
	}
	return bands
}
