package revision

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Stages is how often Due may have to be called for a change, with the revisions stored in between.
const Stages = 3

// Due returns the revisions that the leader must store for these jobs, which are those of Jobs for all drivers. A
// job's groups come first, then each version's formula for all drivers, and last the formulas for its name.
func (b Book) Due(jobs [][]registry.GroupKey) (due []registry.Revision) {
	for _, job := range jobs {
		like := b.sample(job[0])
		inUse := b.ListDrivers([]string{answer.AllDrivers}, like.Origin, like.Group.GPU)
		drivers := lists.Map(inUse, func(d parts.Driver) string { return d.Version })
		next := b.dueForGroups(job)
		if len(next) == 0 && drivers != nil {
			next = b.dueForAllDrivers(job, drivers)
		}
		if len(next) == 0 {
			next = b.dueByName(job, drivers)
		}
		due = append(due, next...)
	}
	return due
}

func (b Book) dueForGroups(groups []registry.GroupKey) (due []registry.Revision) {
	for _, key := range groups {
		if a := b.current(Query{Groups: []registry.GroupKey{key}}); a.Due {
			due = append(due, b.describe(key, key, "", a.Set)...)
		}
	}
	return due
}

func (b Book) dueForAllDrivers(job []registry.GroupKey, drivers []string) (due []registry.Revision) {
	for _, family := range b.Families(job) {
		parts := b.Parts(family)
		for _, torch := range slices.Sorted(maps.Keys(parts)) {
			q := Query{Groups: parts[torch], Drivers: drivers, All: true, OnlyTorch: torch}
			a, base := b.currentShared(q)
			if !a.Due {
				continue
			}
			for _, r := range b.describe(registry.AllDriversKey(b.sample(base)), base, torch, a.Set) {
				r.Base = base
				r.Number = b.sumFor(q, a)
				due = append(due, r)
			}
		}
	}
	return due
}

// Parts returns the selections from a family that have revisions for all drivers, by Query.OnlyTorch: the whole
// family, and the groups of each torch version if it has several.
func (b Book) Parts(family []registry.GroupKey) map[string][]registry.GroupKey {
	parts := map[string][]registry.GroupKey{}
	for _, key := range family {
		torch := b.sample(key).Group.Torch
		parts[torch] = append(parts[torch], key)
	}
	if len(parts) == 1 {
		clear(parts)
	}
	parts[""] = family
	return parts
}

// FindPart reports whether the groups which a request selects from a job have revisions for all drivers, and under
// which torch.
func (b Book) FindPart(selected []registry.GroupKey) (onlyTorch string, found bool) {
	like := b.sample(selected[0])
	whole := registry.AllDriversKey(like)
	if len(b.Families(selected)) > 1 {
		whole = registry.AllVersionsKey(like, true)
	}
	wholeJob := lists.Keep(b.ListGroups(like.Group.Workload.Name, like.Group.Env), func(key registry.GroupKey) bool {
		return registry.AllDriversKey(b.sample(key)) == whole || registry.AllVersionsKey(b.sample(key), true) == whole
	})
	for torch, part := range b.Parts(wholeJob) {
		if slices.Equal(part, selected) {
			return torch, true
		}
	}
	return "", false
}

// describe returns a formula as changes to a group's fit, or nothing if it has other pieces than that fit.
func (b Book) describe(key, base registry.GroupKey, onlyTorch string, set formulaset.Set) []registry.Revision {
	fit, g := b.View.Coefficients[base], set[0].Group
	r := registry.Revision{Key: key, OnlyTorch: onlyTorch, Fit: fit.Revision, Versions: [3]string{g.Driver, g.CUDA, g.Torch},
		Why: explain(b.find(key, Query{OnlyTorch: onlyTorch}), key, base, set)}
	items := fit.Items()
	for _, c := range set {
		p := registry.Piece{Values: map[int]float64{}}
		p.Item = slices.IndexFunc(items, func(item proto.Coefficients) bool {
			return item.Target == c.Target && formulaset.Sizes{item.Domain}.Covers(c.Domain)
		})
		if p.Item < 0 {
			return nil
		}
		fitted := items[p.Item]
		if c.Domain != fitted.Domain {
			p.Domain = &c.Domain
		}
		for i, t := range c.Terms {
			if i >= len(fitted.Terms) {
				p.Added = append(p.Added, t.Name)
			}
			if i >= len(fitted.Terms) || t.Value != fitted.Terms[i].Value {
				p.Values[i] = t.Value
			}
		}
		if !sameChecks(c, fitted) {
			p.Checked = c.Checked
		}
		if c.ResidualMaxRel > fitted.ResidualMaxRel {
			p.Residual = c.ResidualMaxRel
		}
		r.Pieces = append(r.Pieces, p)
	}
	if !sameTerms(r.Apply(fit).Models, set) {
		return nil
	}
	return []registry.Revision{r}
}

// explain says why a formula follows the revision before it.
func explain(before *registry.CoefficientSet, key, base registry.GroupKey, set formulaset.Set) string {
	oneGroup := key == base
	byName := key.IsForAllVersions()
	drivers := strings.ReplaceAll(set[0].Group.Driver, ",", " and ")
	if before == nil && byName {
		return "the job now has several versions"
	}
	if before == nil {
		return "the GPUs have driver " + drivers
	}
	why := "a driver's formula changed"
	switch was, now := formulaset.Set(before.Models).Breakdown().Context, set.Breakdown().Context; {
	case !before.Models[0].Group.Workload.Equal(set[0].Group.Workload):
		why = "the agents now run another version of the job"
	case before.Models[0].Group.Driver != set[0].Group.Driver:
		why = "the GPUs now have driver " + drivers
	case byName:
		why = "the versions in use, or their formulas, changed"
	case oneGroup && was != now:
		why = fmt.Sprintf("the GPUs' CUDA context went from %d to %d MiB", was/proto.MiB, now/proto.MiB)
	case oneGroup:
		why = "checks or later sweeps showed a change in what jobs need"
	}
	return why + formulaset.DescribeShift(before.Models, set)
}
