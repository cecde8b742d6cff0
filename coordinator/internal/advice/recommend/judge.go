package recommend

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// judge adds the warnings that a size gets unless runs vouch for it, and a finished fit has passed there. Built-in data
// vouches for all that it can replay.
func judge(q *boundary.Query, f boundary.Finding) boundary.Finding {
	if q.BuiltIn != nil {
		return f
	}
	if f.Basis == answer.BasisProgram || f.Basis == answer.BasisNeighbour {
		f = countChecks(q, f)
	}
	vouched := q.Models.Vouched()
	if formula, hasFormula := q.FindCapFormula(); hasFormula && q.UsesTorch(formula.Group.Torch) {
		vouched = formula.Fit.Extend(vouched, *formula.Coefficients)
	}
	doubts := models.ListDoubts(q.Knowledge, vouched, q.Models.Checks(), q.Size.Domain())
	if len(doubts) == 0 && !vouched.HasRun(q.Size) {
		if tested := listTestedFormulas(q, f.Torch); len(tested) > 0 {
			f = coverTestedFormula(q, f, tested)
		} else {
			doubts = doubts.With(models.DescribeUntested(q.Knowledge, q.Size.Domain()))
		}
	}
	f = q.AllowForUnevenSteps(f)
	if swept, isBeyond := findSweep(q, f); isBeyond {
		doubts = doubts.Without(warning.Untested).With(wording.BeyondSweep(swept))
	}
	doubts = correctAdvice(q, doubts)
	if f.Torch != "" && !answer.IsVersion(f.Torch, q.Torch) {
		doubts = doubts.With(wording.StandInTorch(q.Torch, f.Torch))
	}
	doubts = doubts.With(models.FindSizeDoubts(q.Knowledge).In(q.Size.Domain())...)
	return f.Warn(doubts.With(models.ListHabitWarnings(q.Knowledge)...)...)
}

// correctAdvice replaces the usual advice for an untested size where to follow it would change nothing.
func correctAdvice(q *boundary.Query, doubts warning.List) warning.List {
	if !doubts.Has(warning.Untested, warning.BeyondSweep) {
		return doubts
	}
	if failure := models.DescribeFailure(q.Knowledge, q.Size); failure.Message != "" {
		return doubts.Without(warning.Untested, warning.BeyondSweep).With(failure)
	}
	hasUnsweptSettings := q.Measured.Summary().Count == 0 && !q.IsInWork && q.Origin != proto.OriginImported
	sweep := q.FindTestingSweep(q.Size)
	isBeingTested := q.IsBeingTested() && q.Summary.Domain.Contains(q.SeqLen, q.Batch)

	return lists.Map(doubts, func(doubt warning.Warning) warning.Warning {
		isUntested := doubt.Message == wording.Untested().Message
		if sweep != "" && (isUntested || doubt.Code == warning.BeyondSweep) {
			return wording.BeingSwept(doubt, sweep)
		}
		if hasUnsweptSettings && doubt.Reason == wording.Untested().Reason {
			return wording.UnsweptSettings()
		}
		if isUntested && isBeingTested {
			return wording.BeingTested()
		}
		return doubt
	})
}

// findSweep returns the swept sizes, and whether a finding is a prediction for a size outside them.
func findSweep(q *boundary.Query, f boundary.Finding) (_ proto.Domain, isBeyond bool) {
	swept := q.Measured.Summary()
	if swept.Count == 0 || q.IsInWork { // recordings count until the job's own settings have their boundaries
		swept = q.Summary
	}
	isPredicted := f.Basis == answer.BasisProgram || f.Basis == answer.BasisNeighbour || f.Basis == answer.BasisStream
	return swept.Domain, isPredicted && swept.Count > 0 && !swept.Domain.Contains(q.SeqLen, q.Batch)
}

// countChecks adds the numbers of check runs and replays to a prediction, and remarks on a formula that is lower.
func countChecks(q *boundary.Query, f boundary.Finding) boundary.Finding {
	f.Checked = models.CountChecks(q.Models.Checks(), proto.Domain{})
	formula, hasFormula := q.FindCapFormula()
	if !hasFormula || !q.UsesTorch(formula.Group.Torch) {
		return f
	}
	f.Domain = cmp.Or(f.Domain, new(formula.Domain))
	f.Checked.Replays = cmp.Or(formula.Checked, &proto.Checked{}).Replays
	limit := formula.Bytes(q.SeqLen, q.Batch)
	if limit < f.Boundary && !q.LimitsProcess() && !f.Warnings.Has(warning.HighRun) {
		return f.Remark("the cap formula gives only %s for this size, which may be too low: use this answer, and "+
			"sweep this size to correct the formula", limit.RoundUp(f.Step))
	}
	return f
}
