package recommend

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Group answers for every size of one group of cells, as Recommend does. Its formulas and check runs are made from
// these answers. It is safe for concurrent use if the source's Library is.
type Group struct{ *boundary.Finder }

// OpenGroup returns a group of the fleet, with its own runs alone and on the GPUs as they were measured. It returns
// false if the fleet has no results for it.
func (s *Source) OpenGroup(origin proto.Origin, kind proto.QuotaKind, g proto.Group) (Group, bool) {
	table := s.TableOf(origin, g)
	settings := facts.Settings{Env: g.Env, Kind: kind, Torch: g.Torch, BorrowsNoCells: true}
	situation := parts.Situation{Knowledge: s.OpenOwn(table, settings)}
	subject := answer.Subject{Workload: g.Workload.Name, ChunkSize: g.ChunkSize, Env: g.Env}
	q := answer.Question{Subject: subject, Origin: origin, Kind: kind}
	// Settings that cannot be replayed still get estimates.
	finder, _ := boundary.Open(s.Fleet, situation, q, boundary.Placement{IsOnMeasuredGPU: true}, s.Tools)
	return Group{finder}, table.Cells != nil
}

// QuotaForCheck returns the quota that a check run tests: the fleet's own for its size, without the allowances of
// models.Options.ForCheck. The error is a *answer.Refusal.
//
// For a noisy job it is lower by as much as runs have differed. A lucky run could otherwise pass although the
// prediction is too low by the whole margin for noise, and so leaves none for other runs.
func (g Group) QuotaForCheck(size facts.Size) (proto.Bytes, answer.Basis, error) {
	f, err := findSingle(g.Ask(size, models.Options{ForCheck: true}))
	if err != nil {
		return 0, f.Basis, err
	}
	marginForNoise := max(0, g.Noise()-f.Excess)
	withheld := min(g.ShownSpread(), marginForNoise).RoundDown(proto.DefaultStep)
	return f.Quota - withheld, f.Basis, nil
}

// Evidence returns a size's boundary with all that decides its margins, whether a memory model was replayed for it,
// and the work of that. The boundary is 0 unless it comes from the group's cells or memory models. models.Options
// explains floor, screen and work.
func (g Group) Evidence(
	seqLen, batch int, floor proto.Bytes, screen bool,
) (e sizing.Evidence, isReplayed bool, work int64) {
	options := models.Options{Quick: true, Floor: floor, Screen: screen, Work: &work}
	q := g.Ask(facts.Size{SeqLen: seqLen, Batch: batch}, options)
	f, err := raises.Find(raises.Input{Query: q}, raises.Scripts)
	if err != nil || f.Basis == answer.BasisCoefficients {
		return e, false, work
	}
	return g.describe(q, f), g.isReplayed(q, f), work
}

// EvidenceBeforeGrowth is Evidence for a fit that rests on outdated results.
func (g Group) EvidenceBeforeGrowth(
	seqLen, batch int, floor proto.Bytes, screen bool,
) (e sizing.Evidence, isReplayed bool, work int64) {
	q := g.Ask(facts.Size{SeqLen: seqLen, Batch: batch}, models.Options{Quick: true, Work: &work})
	before := boundary.FormulaBeforeGrowth(q)
	if !before.IsFound() {
		return g.Evidence(seqLen, batch, floor, screen)
	}
	f, err := raises.Find(raises.Input{Query: q}, raises.Scripts)
	if err != nil {
		return e, false, work
	}
	today := g.describe(q, f)
	quota := sizing.Size(today, cards.Card{}).Quota
	e = sizing.Evidence{
		Boundary:     max(before.Boundary, quota),
		Kind:         sizing.Bound,
		WholeProcess: today.WholeProcess,
		Outside:      today.Outside,
		MeasuredOn:   today.MeasuredOn,
	}
	return e, false, work
}

func (g Group) isReplayed(q *boundary.Query, f boundary.Finding) bool {
	return f.Basis == answer.BasisProgram || (f.Basis != answer.BasisNeighbour && g.Models.Covers(q.Size))
}

// describe returns a finding's evidence, with all else that a formula has to cover at its size.
func (g Group) describe(q *boundary.Query, f boundary.Finding) sizing.Evidence {
	e := q.Describe(f)
	for _, cell := range q.OwnHere { // a quota may lie below a fail band, but a formula may come to lie in it
		isFinest := !cell.IsSuperseded(q.OwnHere) && !cell.IsCoarse()
		isOwn := g.HasTorch(cell) && cell.Cell.QuotaKind == g.Kind
		hasPrediction := cell.Prediction != nil && !q.IsOfReplacedModel(cell)
		if isFinest && isOwn && hasPrediction {
			e = e.Cover(sizing.FailBand, cell.Prediction.Boundary.Boundary, "a replay found larger caps that fail")
		}
	}
	isOfOtherKind := func(cell *facts.Fact) bool { return cell.Cell.QuotaKind != g.Kind }
	if !g.LimitsProcess() && slices.ContainsFunc(q.OwnHere, isOfOtherKind) { // package lift holds the formula to it
		e = e.Cover(sizing.OtherRuns, g.NeedAt(q.Size).Result, "a run under another kind of quota needed more")
	}
	return e
}

// LossToUnevenSteps returns what a size needs beyond the job's weights, and the margin that its quota has for steps of
// different sizes. Both are 0 if it has no quota.
func (g Group) LossToUnevenSteps(size facts.Size) (rest, loss proto.Bytes) {
	q := g.Ask(size, models.Options{Quick: true, Screen: true})
	f, err := raises.Find(raises.Input{Query: q}, raises.Margins)
	if err != nil {
		return 0, 0
	}
	return max(0, f.SizingEvidence().AllocatorNeed()-g.Summary.Weights()), max(0, q.FindStepsMargin(f).Bytes)
}

// Checks returns the group's own check runs. Those under another kind of quota inform its answers, but another sweep
// has paid for them.
func (g Group) Checks() []*facts.Fact {
	return lists.Keep(g.Models.Checks(), func(f *facts.Fact) bool { return f.Cell.QuotaKind == g.Kind })
}

// Gaps returns the sizes that a recording would say most about: first those whose epochs end as in no recording, and
// then those between recordings whose allocations differ, the most uncertain first.
func (g Group) Gaps() (sizes []facts.Size) {
	for _, m := range g.Models.Load() {
		for _, at := range m.Family.SizesWithUnseenEndings() {
			sizes = append(sizes, facts.Size{SeqLen: at[0], Batch: at[1]})
		}
		for _, gap := range m.Gaps() {
			if middle := gap.Middle(); middle.Chunk == g.Group.ChunkSize {
				sizes = append(sizes, facts.Size{SeqLen: middle.SeqLen, Batch: middle.Batch})
			}
		}
	}
	return sizes
}

// PredictPeaks returns the allocated and the reserved peak of a run without a cap. Both are 0 unless a trusted memory
// model covers the size.
func (g Group) PredictPeaks(seqLen, batch int) (allocated, reserved proto.Bytes) {
	size := facts.Size{SeqLen: seqLen, Batch: batch}
	allocated, reserved = g.Models.PredictPeaks(size)
	if reserved == 0 {
		return 0, 0
	}
	q := g.Ask(size, models.Options{}).ForManyInputs()
	return allocated, q.PeakOnCard(reserved, allocated)
}
