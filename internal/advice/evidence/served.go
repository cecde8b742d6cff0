package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// scopeOf returns the results behind a formula, with the GPUs that have a driver.
func (f *Fleet) scopeOf(c proto.Coefficients, driver string) scope {
	g, s := c.Group, scope{}
	workload, variant := keysOf(c.Origin, g)
	x := f.lockIndex()
	if k := x.subjects[workload][variant]; k != nil {
		s.cells, s.facts = k.cells.seal(), k.cells.seal().summary()
	}
	x.mu.Unlock()
	s.source, s.subject = f, answer.Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: g.Driver}
	s.gpus = f.describeGPUs().GPUs(c.Origin, g.GPU, driver, g.Torch)
	return s
}

// presentContext is what a job holds outside the allocator on the GPUs as they are now.
type presentContext struct {
	bytes  proto.Bytes
	change change
	// mayFall says that every recording has a baseline, so that a formula may be lowered to bytes.
	mayFall bool
}

// findContext reads the recordings of one torch, or all if it has none. As for a quota, any allocator settings count.
func (s scope) findContext(torch string) presentContext {
	records := slices.Collect(s.cells.in(everywhere()))
	own := slices.DeleteFunc(slices.Clone(records), func(r *registry.Record) bool { return r.Recording() == nil || r.Group().Torch != torch })
	if len(own) > 0 {
		records = own
	}
	lacksBaseline := func(r *registry.Record) bool {
		return r.Recording() != nil && r.Recording().Meters.BaselineContext == 0
	}
	bytes := mostOutside(s.gpus, slices.Values(records))
	return presentContext{bytes, s.compare(records, proto.QuotaAllocator), bytes > 0 && !slices.ContainsFunc(records, lacksBaseline)}
}

// Formulas returns a group's stored formulas, raised as its quotas are until they hold on the GPUs as they are now.
func (f *Fleet) Formulas(stored *registry.CoefficientSet) formulaset.Set {
	set := formulaset.Set(stored.Items())
	s := f.scopeOf(set[0], set[0].Group.Driver)
	if s.gpus.IsZero() {
		return set
	}
	torch := set[0].Group.Torch
	now := remember(&f.Data, memoKey{"context", s.cells, torch}, func() presentContext { return s.findContext(torch) })
	increases := s.findIncreases(set[0].Origin, lowest(s.facts.oldest, stored.Index))
	set = slices.Clone(set)
	for i, c := range set {
		if !c.IsLimit() {
			continue
		}
		inside, added := increases.Inside(c.Bytes(c.Domain.SeqLen[1], c.Domain.Batch[1])), proto.Bytes(0)
		if at := slices.IndexFunc(c.Terms, func(t proto.Term) bool { return t.Name == "context" }); at >= 0 && c.Target == proto.TargetReserve {
			// The context is set and not added to, because the fit may have seen other recordings than there are now.
			context := (now.bytes + sizing.OutsidePyTorch.Fixed()).RoundUp(proto.DefaultStep)
			more := context - proto.Bytes(c.Terms[at].Value)
			if more > registry.Tolerance || more > 0 && now.change.outside > 0 || more < -registry.Tolerance && now.mayFall {
				c.Terms = slices.Clone(c.Terms)
				c.Terms[at].Value, c.Terms[at].Lo, c.Terms[at].Hi = float64(context), float64(context), float64(context)
			}
			added = now.change.outside.RoundUp(proto.DefaultStep)
		}
		set[i] = formulaset.Add(c, "slack", float64(inside))
		set[i].Notes = lists.AddNew(c.Notes, now.change.describe(c.Group.Driver, inside, added))
	}
	return set
}

// NotCovered returns warnings that name the GPUs of a model and driver on which any answer may be too low.
func (f *Fleet) NotCovered(origin proto.Origin, gpu, driver string) []string {
	return f.describeGPUs().GPUs(origin, gpu, driver, "").Warnings()
}

// NotCoveredBy is NotCovered for what MergeDrivers makes of a family. It also names the GPUs under whose driver or
// torch the family has no formulas.
func (f *Fleet) NotCoveredBy(family []formulaset.Set, drivers []string) (warnings []string) {
	c := family[0][0]
	for _, driver := range drivers {
		warnings = lists.AddNew(warnings, f.NotCovered(c.Origin, c.Group.GPU, driver)...)
		own := withLimits(family, driver)
		if len(own) == 0 {
			own = withLimits(family, "")
			warnings = lists.AddNew(warnings, warnOfDriver(f.scopeOf(c, driver).gpus, driver)...)
		}
		if base := widest(own); base != nil {
			filling := lists.Keep(own, func(set formulaset.Set) bool { return fills(set, base) })
			torches := lists.Map(filling, func(set formulaset.Set) string { return set[0].Group.Torch })
			warnings = lists.AddNew(warnings, f.scopeOf(base[0], driver).warnOfTorches(torches)...)
		}
	}
	return warnings
}

// withLimits returns the groups that have a cap, under one driver or, if that is empty, under any.
func withLimits(family []formulaset.Set, driver string) []formulaset.Set {
	return slices.DeleteFunc(slices.Clone(family), func(s formulaset.Set) bool {
		return driver != "" && s[0].Group.Driver != driver || len(s.Target(proto.TargetCap)) == 0
	})
}

// fills reports whether a group has a cap for every size for which another has one.
func fills(set, other formulaset.Set) bool {
	return !slices.ContainsFunc(other.Target(proto.TargetCap), func(c proto.Coefficients) bool {
		_, covered := formulaset.Raise(c, set.Target(proto.TargetCap))
		return !covered
	})
}

// MergeDrivers raises the formulas of the group that covers most sizes until they hold under each of the drivers.
// It leaves out a formula for which that cannot be shown. family has the groups that differ only in driver and torch.
func (f *Fleet) MergeDrivers(family []formulaset.Set, drivers []string) (out formulaset.Set, missing []proto.MissingFormula) {
	named := map[string][]formulaset.Set{}
	var all []formulaset.Set
	for _, driver := range drivers {
		named[driver] = f.dropFormerTorches(withLimits(family, driver))
		all = append(all, named[driver]...)
	}
	base := widest(all)
	if base == nil {
		base = widest(family)
	}
	base = slices.DeleteFunc(slices.Clone(base), func(c proto.Coefficients) bool { return !c.IsLimit() })
	out = slices.Clone(base)
	for _, driver := range drivers {
		var gap *proto.MissingFormula
		for i, c := range base {
			covered := !out[i].IsLimit()
			for _, set := range named[driver] {
				var filled bool
				out[i], filled = formulaset.Raise(out[i], set.Target(c.Target))
				covered = covered || filled
			}
			if !covered {
				gap, out[i] = describeGap(c, driver), f.carryOver(c, out[i], driver)
			}
		}
		if gap != nil {
			missing = append(missing, *gap)
		}
	}
	return slices.DeleteFunc(out, func(c proto.Coefficients) bool { return !c.IsLimit() }), missing
}

// dropFormerTorches leaves out those groups of one driver whose torch no GPU has any more, if another group's is in use.
func (f *Fleet) dropFormerTorches(sets []formulaset.Set) []formulaset.Set {
	if len(sets) < 2 {
		return sets
	}
	s := f.scopeOf(sets[0][0], sets[0][0].Group.Driver)
	inUse := slices.DeleteFunc(slices.Clone(sets), func(set formulaset.Set) bool { return s.gpus.HostsByTorch()[set[0].Group.Torch] == nil })
	if len(inUse) == 0 || !s.followsAgentsTorch(s.torch()) {
		return sets
	}
	return inUse
}

func describeGap(c proto.Coefficients, driver string) *proto.MissingFormula {
	c.Group.Driver, c.Group.CUDA, c.Group.Torch = driver, "", ""
	return &proto.MissingFormula{Group: c.Group, QuotaKind: c.QuotaKind, Origin: c.Origin, Reason: string(answer.UnknownDriver),
		Targets: []string{proto.TargetCap, proto.TargetReserve}, Message: fmt.Sprintf("driver %s has no formulas of its own for "+
			"some or all sizes, so those are unchecked estimates or are left out: sweep these settings under it", driver)}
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

// carryOver adds to a formula what the quota for its largest size grows by under another driver. It returns merged,
// raised to that and marked as unchecked. Without such a quota it returns an item that has no target.
func (f *Fleet) carryOver(c, merged proto.Coefficients, driver string) proto.Coefficients {
	g := c.Group
	var answers []answer.Recommendation
	for _, drivers := range []string{g.Driver, g.Driver + "," + driver} {
		q := answer.Question{SeqLen: c.Domain.SeqLen[1], Batch: c.Domain.Batch[1], Kind: proto.QuotaAllocator, Origin: c.Origin,
			Subject: answer.Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: drivers, ChunkSize: g.ChunkSize, Env: g.Env}}
		r, err := Recommend(f, q, Options{})
		if err != nil {
			return proto.Coefficients{}
		}
		answers = append(answers, r)
	}
	inside := answers[1].AllocatorCap - answers[0].AllocatorCap
	c = formulaset.Add(c, "slack", float64(inside))
	if c.Target == proto.TargetReserve {
		c = formulaset.Add(c, "context", float64(answers[1].Card-answers[0].Card-inside))
	}
	merged, _ = formulaset.Raise(merged, []proto.Coefficients{c})
	merged.Checked = &proto.Checked{Verdict: proto.CheckUntested}
	merged.Notes = append(slices.Clip(merged.Notes), fmt.Sprintf("NOT MEASURED yet under driver %s: estimated from driver %s", driver, g.Driver))
	return merged
}
