package boundary

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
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

	margin := q.findConfirmedStepsMargin(f)
	if margin.Bytes == 0 {
		return f
	}
	f = f.WithMargin(margin)

	// No run is made under so high a quota, so a replay stands in for it.
	if cell := f.bisected; cell != nil && q.HasReplay(cell) && q.replayAll(cell, cell.Cell.Step) <= f.AllocatorCap {
		f.bisected = nil
	}
	return f
}

func (q *Query) findConfirmedStepsMargin(f Finding) sizing.Margin {
	if set := q.Options.OfSet; set.Covers(f.AllocatorCap) {
		return sizing.Margin{Rule: sizing.InputOrders, Bytes: set.Margin, Why: sizing.ReplayedUnevenSteps}
	}

	margin := q.FindStepsMargin(f)
	margin.Bytes = max(0, margin.Bytes)
	if !q.Options.VerdictOnly && f.AllocatorCap > 0 {
		margin.Bytes += q.Models.ConfirmUnevenSteps(q.Request(), f.AllocatorCap+margin.Bytes)
	}
	return margin
}

// DescribeSteps returns what the answer for a set passes on to its members.
func (f Finding) DescribeSteps() models.StepsOfSet {
	return models.StepsOfSet{Cap: f.AllocatorCap, Margin: sizing.Margins(f.Margins).Total(sizing.InputOrders)}
}

// FindStepsMargin returns what a finding's margins lack for a whole run whose steps differ in size.
func (q *Query) FindStepsMargin(f Finding) sizing.Margin {
	margins := sizing.Margins(f.Margins)
	need := f.SizingEvidence().AllocatorNeed() + margins.Total(sizing.Workspaces) // a memory model has those too
	given := margins.Total(sizing.InputOrders)
	if f.Stream != nil && f.Stream.Alone > 0 { // the orders of its listed inputs have lost some already
		lost := max(0, f.Boundary-f.Stream.Alone)
		need -= lost
		given += lost
	}
	rest := max(0, need-q.Summary.Weights())

	margin := sizing.Margin{Rule: sizing.InputOrders, Why: sizing.ReplayedUnevenSteps}
	loss, isReplayed := q.replayUnevenSteps(need)
	if isReplayed {
		given += q.sumMarginsForChance(f)
	} else {
		loss = q.boundUnevenSteps(rest)
		margin.Why = sizing.BoundedUnevenSteps
	}

	loss = max(loss, proto.Bytes(q.LossAtSmallerLimits()*float64(rest)))
	margin.Bytes = loss.RoundUp(proto.DefaultStep) - given
	return margin
}

func (q *Query) replayUnevenSteps(need proto.Bytes) (loss proto.Bytes, isReplayed bool) {
	if q.Options.VerdictOnly {
		return 0, false
	}
	return q.Models.ReplayUnevenSteps(q.Request(), need)
}

// sumMarginsForChance returns the margins for a block that happens to miss its hole, because an address or the size of
// a guessed tensor is a little different. Blocks do that in every way when the steps have random sizes, so a long run
// has those margins in it. It does not have those for memory that the model lacks.
func (q *Query) sumMarginsForChance(f Finding) proto.Bytes {
	margins := sizing.Margins(f.Margins)
	mayLackMemory := f.Allowances.Kind > sizing.Predicted || f.ReachesFormula || q.allowForLeaps(f) > 0
	if mayLackMemory {
		return margins.Total(sizing.Addresses)
	}
	return margins.Total(sizing.Addresses, sizing.Fragmentation)
}

// boundUnevenSteps returns the margin from the job's largest tensor. Without a recording it takes that of the job's
// formula, and without that the most that any job can lose.
func (q *Query) boundUnevenSteps(rest proto.Bytes) proto.Bytes {
	isExpandable := q.Models.Settings.IsSurelyExpandable()
	if !q.Options.VerdictOnly {
		if largest, isKnown := q.Models.FindLargestTensor(q.Size); isKnown {
			return sizing.BoundUnevenSteps(rest, largest, isExpandable)
		}
	}

	most := proto.Bytes(sizing.MostLossShare(isExpandable) * float64(rest))
	formula, hasFormula := q.FindCapFormula()
	isForNextFit := q.Options.Screen // which must not build on the last one
	if !hasFormula || isForNextFit || formula.Fit.UnevenSteps() == nil {
		return most
	}
	return min(most, formula.Fit.UnevenSteps().Of(rest))
}
