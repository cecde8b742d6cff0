package evidence

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// An answer has one part for each driver that was asked for, and each torch that is in use under that driver. This file
// is where quotas and formulas choose those parts, join them, and find the GPUs that no part covers. They differ only
// in the arithmetic, since a quota has amounts and a formula has terms.

// chooseTorches returns those of the measured versions that the scope's GPUs have. It returns nil if there is no
// choice to make, or none of them is in use, and one part then stands for all GPUs.
func (s scope) chooseTorches(measured []string) []string {
	if len(measured) < 2 || !s.followsAgentsTorch() {
		return nil
	}
	return lists.Keep(measured, s.gpus.HasTorch)
}

// followsAgentsTorch reports whether the job would run under its agent's torch. A command may have its own.
func (s scope) followsAgentsTorch() bool {
	w := proto.Workload{Name: s.subject.Workload, Params: s.subject.Params}
	if _, isCommand := w.Command(); !isCommand || s.gpus.HadTorch(s.torch()) {
		return true
	}
	// Its newest run may be from a trial of another torch, on a GPU that has been forgotten.
	isInUse := func(at stack) bool { return s.gpus.HasTorch(at.torch) }
	return w.UsesAgentsTorch() && slices.ContainsFunc(s.stacks, isInUse)
}

// findGaps returns the GPUs with some drivers that no part of an answer covers.
func (d *Data) findGaps(origin proto.Origin, model string, drivers []string, parts []cover.Part) (gaps cover.Gaps) {
	pools := d.describeGPUs()
	for _, driver := range drivers {
		gaps = append(gaps, pools.Get(origin, model, driver).FindGaps(parts)...)
	}
	return gaps
}

// quotaAnswer is a recommendation, with the parts that it was made of.
type quotaAnswer struct {
	answer.Recommendation
	parts []cover.Part
}

// combine joins the answers for several drivers or versions of torch, so that each amount is safe under all.
func combine(answers []quotaAnswer) quotaAnswer {
	out := slices.MaxFunc(answers, func(x, y quotaAnswer) int {
		return cmp.Or(cmp.Compare(x.Quota, y.Quota), cmp.Compare(x.Reserve, y.Reserve))
	})
	out.Drivers = nil
	out.parts = nil
	var largestContext proto.Bytes
	for _, r := range answers {
		out.parts = append(out.parts, r.parts...)
		out.raiseTo(r.Recommendation)
		out.keepCautions(r.Recommendation)
		if r.Reserve > 0 && r.AllocatorCap > 0 {
			largestContext = max(largestContext, r.Reserve-r.AllocatorCap)
		}
	}
	if largestContext > 0 { // a job may fill the largest cap on the GPU with the largest context
		out.Reserve = max(out.Reserve, out.AllocatorCap+largestContext)
	}
	return out
}

// raiseTo takes each amount of another recommendation that is safer.
func (a *quotaAnswer) raiseTo(other answer.Recommendation) {
	a.AllocatorCap = max(a.AllocatorCap, other.AllocatorCap)
	a.Outside = max(a.Outside, other.Outside)
	// Users set the cap as a fraction of the GPU's total, so the smallest total is safe.
	a.CardTotal = lowest(a.CardTotal, other.CardTotal)
	switch {
	case other.NoRetry == nil:
		a.NoRetry = nil
	case a.NoRetry != nil && *other.NoRetry > *a.NoRetry:
		a.NoRetry = other.NoRetry
	}
}

// keepCautions takes over what another recommendation says against itself.
func (a *quotaAnswer) keepCautions(other answer.Recommendation) {
	if a.OutOfDate == "" && other.OutOfDate != "" {
		a.OutOfDate = other.OutOfDate
		a.Notes = append(slices.Clip(a.Notes), other.OutOfDate)
	}
	a.Unreliable = cmp.Or(a.Unreliable, other.Unreliable)
	a.Extrapolated = a.Extrapolated || other.Extrapolated
	if a.BeyondSweep == nil && other.BeyondSweep != nil {
		a.BeyondSweep = other.BeyondSweep
		a.Checked = other.Checked
		a.Notes = append(slices.Clip(a.Notes), "NOT CHECKED: "+other.DescribeBeyondSweep())
	}
	a.BandsKnown = a.BandsKnown && other.BandsKnown
	if answer.BeforeTorch210(other.Torch) {
		a.Torch = other.Torch
	}
}

// combineFormulas raises a formula to those of several groups. covered reports whether one of the groups has a formula
// for each of its sizes.
func combineFormulas(c proto.Coefficients, groups []formulaset.Set) (raised proto.Coefficients, covered bool) {
	for _, set := range groups {
		var fills bool
		c, fills = formulaset.Raise(c, set.Target(c.Target))
		covered = covered || fills
	}
	return c, covered
}
