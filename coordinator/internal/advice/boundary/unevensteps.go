package boundary

import (
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// AllowForUnevenSteps adds that margin to a finding that has its others, if the job may have such steps.
func (q *Query) AllowForUnevenSteps(f Finding) Finding {
	isFromServedFormula := f.Basis == answer.BasisCoefficients && f.Stream != nil // which has it already
	if q.Margin() != nil || isFromServedFormula || !q.MayHaveUnevenSteps() {
		return f
	}
	rest := f.SizingEvidence().AllocatorNeed() - q.Summary.Weights()
	wanted := proto.Bytes(q.Models.Settings.ShareForUnevenSteps() * float64(rest))
	more := wanted.RoundUp(proto.DefaultStep) - sizing.Margins(f.Margins).Total(sizing.InputOrders)
	if more <= 0 {
		return f
	}
	f = f.WithMargin(sizing.Margin{Rule: sizing.InputOrders, Bytes: more, Why: sizing.UnevenStepsReason})
	// No run is made under so high a quota, so a replay stands in for it.
	if cell := f.bisected; cell != nil && q.HasReplay(cell) && q.replayAll(cell, cell.Cell.Step) <= f.AllocatorCap {
		f.bisected = nil
	}
	return f
}
