package web

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// anyStack returns a group as a request for all drivers names it.
func anyStack(g proto.Group) proto.Group {
	g.Driver = answer.AllDrivers
	g.Torch = ""
	g.CUDA = ""
	return g
}

// withAllDrivers adds an entry for all drivers to the groups that have a cap and differ only in driver and
// torch. It has the formulas of the newest driver until showMerged replaces them.
func withAllDrivers(groups []fitted) []fitted {
	sharedKey := func(f fitted) string {
		f.Group = anyStack(f.Group)
		return groupKey(f.Coefficients)
	}
	capped := lists.Keep(groups, func(f fitted) bool { return len(f.all.Target(proto.TargetCap)) > 0 })
	var added []fitted
	for _, family := range lists.Group(capped, sharedKey) {
		shared := family[0]
		shared.Key = sharedKey(shared)
		shared.about = *newSubject(groupCell(shared.Coefficients)).forAllDrivers()
		shared.about.Query.Add("param", string(shared.QuotaKind)+" quotas")
		added = append(added, shared)
	}
	names := lists.Map(added, func(f fitted) subject { return f.about })
	tellApart(names)
	for i := range added {
		added[i].Name = names[i].Name
	}
	groups = append(added, groups...)
	slices.SortStableFunc(groups, func(a, b fitted) int { return compareSubjects(a.about, b.about) })
	return groups
}

// showMerged gives the chosen entry the formulas that hold under all drivers. If the fleet has none, the
// page says so, and shows those of the newest driver under that driver's name.
func (d *coefficientsData) showMerged(found []proto.Coefficients) {
	merged := lists.Keep(found, func(c proto.Coefficients) bool {
		return c.Group.Workload.Equal(d.Chosen.Group.Workload) // a request also matches those with further parameters
	})
	if len(merged) > 0 {
		d.Chosen.all = merged
		d.Chosen.Coefficients = merged[0]
		return
	}
	d.Warnings = append(d.Warnings, "no formula holds under all drivers, so this is one driver's")
	newest := groupKey(d.Chosen.Coefficients)
	d.Chosen = &d.Groups[slices.IndexFunc(d.Groups, func(f fitted) bool { return f.Key == newest })]
}
