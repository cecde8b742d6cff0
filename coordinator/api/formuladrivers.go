package api

import (
	"cmp"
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
		hasDriver := func(s formulaset.Set) bool { return slices.Contains(drivers, s[0].Group.Driver) }
		named := slices.DeleteFunc(slices.Clone(families[key]), func(s formulaset.Set) bool { return !hasDriver(s) })
		if q.Revision > 0 && !rewind(a.View, named, q.Revision) {
			continue
		}
		merged, gaps := a.MergeDrivers(slices.Concat(named, slices.DeleteFunc(slices.Clone(families[key]), hasDriver)), drivers)
		label(merged, named, drivers)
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
