package boundary

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// The sources in this file read the job's cells.

// tested returns the boundary that real runs found for exactly this size and these settings.
func tested(q *Query) Finding {
	cell := q.findCell(q.Kind, (*facts.Fact).IsTested)
	if cell == nil {
		return Finding{}
	}
	torch := cell.TestedUnder(q.Torch)
	if !answer.IsVersion(torch, q.Torch) {
		return predictForOtherTorch(q, cell, torch)
	}
	f := q.cite(cell, answer.BasisBoundary, cell.Result.Boundary)
	f.Torch = torch
	if cell.State == proto.CellAdaptive {
		const why = "room for the usual workspaces of convolutions, which are slower without them"
		f.Allowances = f.Allowances.Add(sizing.Workspaces, cell.SavedWorkspaces(), why)
		if cell.HasAdapted() && cell.Recording != nil {
			return f
		}
		return f.Remark("adaptive: this workload falls back to using less memory when an allocation fails, " +
			"so it may be slower near the quota")
	}
	return f
}

// predictForOtherTorch replays the job if it can, and otherwise takes the cell's boundary for a prediction.
func predictForOtherTorch(q *Query, cell *facts.Fact, tested string) Finding {
	f := findFirst(q, recording, model, func(q *Query) Finding {
		f := q.cite(cell, answer.BasisPrediction, cell.Result.Boundary)
		f.Allowances.Kind = sizing.Predicted
		return f
	})
	standIn := wording.StandInTorch(q.Torch, tested)
	if q.BuiltIn != nil { // its models were compared with every release of torch
		return f.Remark("%s", standIn.Message)
	}
	return f.Warn(standIn)
}

// prediction returns the stored prediction for exactly this size and these settings.
func prediction(q *Query) Finding {
	cell := q.findCell(q.Kind, func(f *facts.Fact) bool { return f.Predicted().Boundary.Boundary > 0 })
	if cell == nil || q.mayBeOfOtherTorch(cell) {
		return Finding{}
	}
	p := cell.Predicted()
	isFromOtherSizes := cell.PredictedFrom() != proto.FromRecording
	// A recording under other allocator settings shows more than a memory model knew, or than the one it has replaced.
	hasOlderSource := cell.PredictedFrom() == proto.FromProgram || q.IsOfReplacedRecording(cell)
	if hasOlderSource && q.AllHere.Any(q.isRecordedAlike) {
		return Finding{}
	}
	if q.HasReplacedModel(p.Program) { // check runs vouch only for its successor
		return Finding{}
	}
	if isFromOtherSizes && !q.Models.Jumps().IsZero() { // the model that made it may not have known the jumps
		return model(q)
	}
	f := q.cite(cell, answer.BasisPrediction, p.Boundary)
	e := &f.Evidence[0]
	e.What = "prediction"
	e.Trace = p.Trace
	e.Program = p.Program
	e.Bytes = p.Boundary.Boundary
	e.Detail = "predicted from a " + string(cell.PredictedFrom())
	f.Allowances.Kind = kindOfReplay(p.Program != "", p.LayoutSensitive)
	f.Peak = p.PeakReserved
	f.PeakBasis = "predicted reserved peak"
	if mayRepeatOldPrediction(cell) {
		if today := model(q); today.Boundary > f.Boundary {
			return today
		}
	}
	return f
}

// mayRepeatOldPrediction reports whether a cell has no recording, and was predicted again from a test run. One that
// ends early shows little, and leaves the rest of the prediction as it was.
func mayRepeatOldPrediction(cell *facts.Fact) bool {
	return cell.PredictedFrom() == proto.FromProbe && cell.Recording == nil
}

// mayBeOfOtherTorch reports whether a cell was predicted from the recordings of others, and some of those have another
// torch than the answer would name. Its prediction does not say which it comes from. The later sources replay the same
// recordings, and know their torch.
func (q *Query) mayBeOfOtherTorch(cell *facts.Fact) bool {
	from := cell.PredictedFrom()
	isBorrowed := from == proto.FromSettings || from == proto.FromProgram || mayRepeatOldPrediction(cell)
	return isBorrowed && cell.Cell.Torch == "" && q.HasRecordedBesides(q.findCitedTorch(cell))
}

func (q *Query) isRecordedAlike(t *facts.Traits) bool { return t.IsRecorded && q.MatchesTorch(t) }

// otherKind converts the result for another kind of quota, such as a cap into a quota for the whole process.
func otherKind(q *Query) Finding {
	cell := q.findCellOfOtherKind()
	if cell == nil || !q.Outside.IsKnown() {
		return Finding{}
	}
	f := q.cite(cell, answer.BasisTranslated, cell.Result.Boundary)
	f = q.citeTranslation(f, cell.Cell.QuotaKind)
	switch {
	case !q.LimitsProcess():
		f = f.Shift(-q.Outside.Least)
		f.Allowances = f.Allowances.Allow(sizing.OutsidePyTorch, "")
	case cell.IsWholeProcess(): // quotas for the process and for the GPU count the same memory
		f.Translation.Outside = 0
	default:
		f = f.Shift(q.Outside.Most)
	}
	if !cell.IsTested() {
		f.Allowances.Kind = kindOfReplay(cell.PredictedFrom() == proto.FromProgram, cell.Result.LayoutSensitive)
	}
	if q.Models.Settings.Expandable {
		f.Allowances = f.Allowances.Allow(sizing.Pages, "expandable segments may reserve beyond an allocator quota")
	}
	return f.Remark("converted from the %s quota of the same cell, using the measured memory outside the allocator; "+
		"not tested under a %s quota", cell.Cell.QuotaKind, q.Kind)
}

// findCellOfOtherKind prefers a tested one.
func (q *Query) findCellOfOtherKind() (best *facts.Fact) {
	for _, kind := range proto.QuotaKinds() {
		cell := q.findCell(kind, func(f *facts.Fact) bool { return f.Result != nil })
		if kind == q.Kind || cell == nil {
			continue
		}
		if best == nil || (cell.IsTested() && !best.IsTested()) {
			best = cell
		}
	}
	return best
}

// neighbours estimates the boundary from the swept cells around the size.
func neighbours(q *Query) Finding {
	estimate := q.Models.Estimate(q.Size)
	if estimate.Above == nil {
		return Finding{}
	}
	if needsOutside := q.LimitsProcess() != estimate.Above.IsWholeProcess(); needsOutside && !q.Outside.IsKnown() {
		return Finding{}
	}
	if !q.Models.CanReadJumps() { // the stored formula was fitted while the memory model could be read
		return Finding{}
	}
	f := NewFinding(answer.BasisNeighbour, proto.Boundary{Boundary: estimate.Boundary, BandsKnown: true})
	f = f.raiseToBound(q.Models.BoundForEstimate(q.Size))
	f.Torch = cmp.Or(estimate.Above.Torch, q.MeasuredTorch)
	f.Allowances.Kind = q.Models.KindOfEstimate(q.Size)
	f.Evidence = []answer.Evidence{estimate.Above.Cite(q.Now)}
	f.Evidence[0].Detail = fmt.Sprintf("the nearest larger cell; the estimate is %s", f.Boundary.RoundUp(f.Step))
	if q.Models.IsOutdone() {
		return f.Remark("an estimate from the swept cells, since the memory model lay far above the test runs")
	}
	return f.Remark("an estimate from the swept cells, as no memory model covers this size; sweep it for a lower cap")
}

// findCell is findFinest among the cells with an exact boundary, or among the others if the query wants bounds.
func (q *Query) findCell(kind proto.QuotaKind, keep func(*facts.Fact) bool) *facts.Fact {
	return q.findFinest(kind, func(f *facts.Fact) bool { return f.IsBound() == q.wantsBounds && keep(f) })
}

// findFinest returns the cell with the job's settings and a kind of quota that was searched in the smallest steps. Of
// several, it takes the one with the highest boundary.
func (q *Query) findFinest(kind proto.QuotaKind, keep func(*facts.Fact) bool) (best *facts.Fact) {
	for _, f := range q.Here {
		isAlike := q.HasSettings(f) && f.Cell.QuotaKind == kind
		if !isAlike || q.IsMixedOfOtherKind(f) || !keep(f) {
			continue
		}
		if best == nil || cmp.Or(best.Cell.Step-f.Cell.Step, f.Boundary()-best.Boundary()) > 0 {
			best = f
		}
	}
	return best
}

// cite returns a boundary as a finding, with a cell as its evidence.
func (q *Query) cite(cell *facts.Fact, basis answer.Basis, b proto.Boundary) Finding {
	f := NewFinding(basis, b)
	f.CellID = cell.ID
	f.CellState = cell.State
	f.Torch = q.findCitedTorch(cell)
	f.Step = cmp.Or(cell.Cell.Step, f.Step)
	f.Evidence = []answer.Evidence{cell.Cite(q.Now)}
	return f
}

// findCitedTorch returns the version that an answer from a cell is for.
func (q *Query) findCitedTorch(cell *facts.Fact) string { return cmp.Or(cell.Torch, q.MeasuredTorch) }

// citeTranslation says how a finding was converted from another kind of quota.
func (q *Query) citeTranslation(f Finding, from proto.QuotaKind) Finding {
	o := q.Outside
	t := &answer.Translation{From: from, To: q.Kind, Outside: o.Most, Context: o.Context, Recordings: o.Recordings}
	if !q.LimitsProcess() {
		t.Outside = o.Least
	}
	if o.Context > 0 {
		t.Modules = max(0, t.Outside-o.Context)
	}
	f.Translation = t
	f.Evidence = append(f.Evidence, q.citeOutside())
	return f
}

func (q *Query) citeOutside() answer.Evidence {
	return answer.Evidence{
		What:       "overhead",
		Bytes:      q.Outside.Most,
		Index:      q.Outside.Newest.Index,
		AgeSeconds: facts.Age(q.Outside.Newest.Time, q.Now),
		Detail:     "process peak minus reserved peak; the largest among the recordings",
	}
}
