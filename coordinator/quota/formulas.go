package quota

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// NotCovered returns warnings that name the GPUs of a model, with one of these drivers, on which answers may be too low.
func (a Adviser) NotCovered(origin proto.Origin, gpu string, drivers []string) (warnings []string) {
	for _, d := range a.DriverLister()([]string{AllDrivers}, origin, gpu) {
		if d.Odd != "" && slices.Contains(drivers, d.Version) {
			warnings = append(warnings, d.Odd)
		}
	}
	return warnings
}

// MergeDrivers raises the formulas of the group that covers most sizes until they hold under each of the drivers.
// It leaves out a formula for which that cannot be shown. family has the groups that differ only in driver and torch.
func (a Adviser) MergeDrivers(family []formulaset.Set, drivers []string) (out formulaset.Set, missing []proto.MissingFormula) {
	named := slices.DeleteFunc(slices.Clone(family), func(s formulaset.Set) bool { return !slices.Contains(drivers, s[0].Group.Driver) })
	base := widest(named)
	if base == nil {
		base = widest(family)
	}
	out = slices.Clone(base)
	for _, driver := range drivers {
		var gap *proto.MissingFormula
		out = slices.DeleteFunc(out, func(c proto.Coefficients) bool { return !c.IsLimit() })
		for i, c := range out {
			covered := false
			for _, set := range named {
				if set[0].Group.Driver == driver {
					var filled bool
					out[i], filled = formulaset.Raise(out[i], set.Target(c.Target))
					covered = covered || filled
				}
			}
			if covered {
				continue
			}
			gap = &proto.MissingFormula{Group: c.Group, QuotaKind: c.QuotaKind, Origin: c.Origin, Reason: string(UnknownDriver),
				Targets: []string{proto.TargetCap, proto.TargetReserve}, Message: fmt.Sprintf("driver %s has no formulas of its own for "+
					"some or all sizes, so those are unchecked estimates or are left out: sweep these settings under it", driver)}
			gap.Group.Driver, gap.Group.CUDA, gap.Group.Torch = driver, "", ""
			out[i] = carryOver(a, out[i], driver)
		}
		if gap != nil {
			missing = append(missing, *gap)
		}
	}
	out = slices.DeleteFunc(out, func(c proto.Coefficients) bool { return !c.IsLimit() })
	return out, missing
}

// widest returns the group whose caps cover most sizes, or nil if none has a cap.
func widest(sets []formulaset.Set) (best formulaset.Set) {
	most := 0.0
	for _, set := range sets {
		area := 0.0
		for _, c := range set.Target(proto.TargetCap) {
			area += formulaset.Area(c.Domain)
		}
		if area > most {
			best, most = set, area
		}
	}
	return best
}

// carryOver adds to a formula what the quota for its largest size grows by under another driver, and marks it
// as unchecked. Without such a quota it returns an item that has no target.
func carryOver(a Adviser, c proto.Coefficients, driver string) proto.Coefficients {
	g := c.Group
	var answers []Recommendation
	for _, drivers := range []string{g.Driver, g.Driver + "," + driver} {
		q := Question{SeqLen: c.Domain.SeqLen[1], Batch: c.Domain.Batch[1], Kind: proto.QuotaAllocator, Origin: c.Origin,
			Subject: Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: drivers, ChunkSize: g.ChunkSize, Env: g.Env}}
		answer, err := a.Answer(Job{Question: q})
		if err != nil {
			return proto.Coefficients{}
		}
		answers = append(answers, answer)
	}
	inside := answers[1].AllocatorCap - answers[0].AllocatorCap
	c = formulaset.Add(c, "slack", float64(inside))
	if c.Target == proto.TargetReserve {
		c = formulaset.Add(c, "context", float64(answers[1].Card-answers[0].Card-inside))
	}
	c.Checked = &proto.Checked{Verdict: proto.CheckUntested}
	c.Notes = append(slices.Clip(c.Notes), fmt.Sprintf("NOT MEASURED yet under driver %s: estimated from driver %s", driver, g.Driver))
	return c
}
