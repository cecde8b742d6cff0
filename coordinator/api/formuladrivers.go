package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxDrivers bounds the work of one request, as it does for quotas.
const maxDrivers = 32

// sharedFormulas are formulas that hold under several drivers.
type sharedFormulas struct {
	sets []formulaset.Set
	// missing lists the drivers that only an estimate covers, or nothing does.
	missing []proto.MissingFormula
	notes   []string
}

// acrossDrivers returns one cap and one reserve for each workload, GPU and settings, which hold under every driver
// that the query names. The result must be thrown away if the adviser was stopped.
func acrossDrivers(a quota.Adviser, q *coefficientsRequest, sets []formulaset.Set) (out sharedFormulas) {
	var order []registry.GroupKey
	families := map[registry.GroupKey][]formulaset.Set{}
	for _, set := range sets {
		like := set[0]
		like.Group.Driver, like.Group.CUDA, like.Group.Torch = "", "", ""
		key := registry.KeyOf(like)
		if families[key] == nil {
			order = append(order, key)
		}
		families[key] = append(families[key], set)
	}
	listDrivers := a.DriverLister()
	for _, key := range order {
		var drivers []string
		for _, d := range listDrivers(q.driverNames(), key.Origin, families[key][0][0].Group.GPU) {
			drivers = append(drivers, d.Version)
			for _, note := range []string{d.KeptBy, d.Odd} {
				if note != "" && !slices.Contains(out.notes, note) {
					out.notes = append(out.notes, note)
				}
			}
		}
		named := slices.DeleteFunc(slices.Clone(families[key]), func(s formulaset.Set) bool { return !slices.Contains(drivers, s[0].Group.Driver) })
		if q.Revision > 0 && !rewind(a.View, named, q.Revision) {
			continue
		}
		merged, gaps := mergeDrivers(a, families[key], named, drivers)
		out.sets, out.missing = append(out.sets, merged), append(out.missing, gaps...)
	}
	return out
}

// rewind replaces the groups' formulas by earlier ones, undoing the latest fit first, until their revisions add up to
// the given one. It returns false if there was no such moment.
func rewind(view registry.View, sets []formulaset.Set, revision int) bool {
	var fits []*registry.CoefficientSet
	places, sum := map[registry.GroupKey]int{}, 0
	for i, set := range sets {
		key := registry.KeyOf(set[0])
		places[key], sum = i, sum+set[0].Revision
		fits = append(fits, view.Revisions(key)...)
	}
	slices.SortFunc(fits, func(x, y *registry.CoefficientSet) int { return cmp.Compare(y.Index, x.Index) })
	for i, fit := range fits {
		if sum <= revision {
			break
		}
		if sets[places[fit.Key]][0].Revision != fit.Revision {
			continue // it is later than as_of
		}
		before := slices.IndexFunc(fits[i+1:], func(s *registry.CoefficientSet) bool { return s.Key == fit.Key })
		if before < 0 {
			return false
		}
		earlier := fits[i+1+before]
		sets[places[fit.Key]], sum = earlier.Items(), sum-fit.Revision+earlier.Revision
	}
	return sum == revision
}

// mergeDrivers raises the formulas of the group that covers most sizes until they hold under each of the drivers.
// It leaves out a formula for which that cannot be shown. named are the groups of the family that have one of the drivers.
func mergeDrivers(a quota.Adviser, family, named []formulaset.Set, drivers []string) (out formulaset.Set, missing []proto.MissingFormula) {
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
			gap = &proto.MissingFormula{Group: c.Group, QuotaKind: c.QuotaKind, Origin: c.Origin, Reason: string(quota.UnknownDriver),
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
	label(out, named, drivers)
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
func carryOver(a quota.Adviser, c proto.Coefficients, driver string) proto.Coefficients {
	g := c.Group
	var answers []Recommendation
	for _, drivers := range []string{g.Driver, g.Driver + "," + driver} {
		q := quota.Question{SeqLen: c.Domain.SeqLen[1], Batch: c.Domain.Batch[1], Kind: proto.QuotaAllocator, Origin: c.Origin,
			Subject: quota.Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: drivers, ChunkSize: g.ChunkSize, Env: g.Env}}
		answer, err := a.Answer(quota.Job{Question: q})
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

// label names the drivers in merged formulas. Their revision is the sum of the groups', so it grows with each fit.
func label(merged formulaset.Set, named []formulaset.Set, drivers []string) {
	for i := range merged {
		c, revision := &merged[i], 0
		for _, set := range named {
			revision += set[0].Revision
			if set[0].Group.CUDA != c.Group.CUDA {
				c.Group.CUDA = ""
			}
			if set[0].Group.Torch != c.Group.Torch {
				c.Group.Torch = ""
			}
		}
		c.Group.Driver, c.Revision = strings.Join(drivers, ","), cmp.Or(revision, c.Revision)
	}
}
