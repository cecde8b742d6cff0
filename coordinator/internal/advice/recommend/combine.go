package recommend

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// combine returns the answer of the part with the largest quota, with each amount raised until it is safe for all. It
// has the warnings of all parts, and the remarks of that one.
func combine(answers []parts.Answered[boundary.Finding]) boundary.Finding {
	findings := lists.Map(answers, func(a parts.Answered[boundary.Finding]) boundary.Finding { return a.Answer })
	if len(findings) == 1 {
		return findings[0]
	}
	out := slices.MaxFunc(findings, func(a, b boundary.Finding) int {
		return cmp.Or(cmp.Compare(a.Quota, b.Quota), cmp.Compare(a.Reserve, b.Reserve))
	})
	out.Covers = nil
	var drivers []answer.DriverQuota
	var largestContext proto.Bytes
	for _, f := range findings {
		out = raiseTo(out, f).Warn(f.Warnings.Without(warning.Remark)...)
		out.Covers = append(out.Covers, f.Covers...)
		drivers = append(drivers, f.Drivers...)
		if f.Reserve > 0 && f.AllocatorCap > 0 {
			largestContext = max(largestContext, f.Reserve-f.AllocatorCap)
		}
	}
	if largestContext > 0 { // a job may fill the largest cap on the GPU with the largest context
		out.Reserve = max(out.Reserve, out.AllocatorCap+largestContext)
	}
	out.Drivers = keepLargestOfEach(drivers)
	return out
}

// raiseTo takes each amount of another finding that is safer.
func raiseTo(f, other boundary.Finding) boundary.Finding {
	f.AllocatorCap = max(f.AllocatorCap, other.AllocatorCap)
	f.Outside = max(f.Outside, other.Outside)
	// Users set the cap as a fraction of the GPU's total, so the smallest total is safe.
	f.CardTotal = facts.Lowest(f.CardTotal, other.CardTotal)
	f.BandsKnown = f.BandsKnown && other.BandsKnown
	if other.NoRetry == nil || (f.NoRetry != nil && *other.NoRetry > *f.NoRetry) {
		f.NoRetry = other.NoRetry
	}
	// The commands that we print must work under the oldest torch.
	if answer.BeforeTorch210(other.Torch) {
		f.Torch = other.Torch
	}
	return f
}

// keepLargestOfEach returns the largest amounts for each driver, sorted by its version.
func keepLargestOfEach(all []answer.DriverQuota) (drivers []answer.DriverQuota) {
	for _, same := range lists.Group(all, func(d answer.DriverQuota) string { return d.Driver }) {
		largest := slices.MaxFunc(same, func(a, b answer.DriverQuota) int { return cmp.Compare(a.Quota, b.Quota) })
		for _, d := range same {
			largest.Reserve = max(largest.Reserve, d.Reserve)
		}
		drivers = append(drivers, largest)
	}
	slices.SortFunc(drivers, func(a, b answer.DriverQuota) int { return cmp.Compare(a.Driver, b.Driver) })
	return drivers
}
