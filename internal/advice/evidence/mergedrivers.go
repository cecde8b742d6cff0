package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// MergeDrivers raises the formulas of the group that covers most sizes until they hold under each of the drivers.
// It leaves out a formula for which that cannot be shown. family has the groups that differ only in driver and torch.
func (f *Fleet) MergeDrivers(
	family []formulaset.Set, drivers []string,
) (merged formulaset.Set, missing []proto.MissingFormula) {
	chosen := map[string][]formulaset.Set{}
	var allChosen []formulaset.Set
	for _, driver := range drivers {
		chosen[driver] = f.chooseGroups(family, driver)
		allChosen = append(allChosen, chosen[driver]...)
	}
	base := widest(allChosen)
	if base == nil {
		base = widest(family)
	}
	base = lists.Keep(base, proto.Coefficients.IsLimit)
	merged = slices.Clone(base)
	for _, driver := range drivers {
		if !f.raiseToDriver(merged, base, chosen[driver], driver) {
			missing = append(missing, describeMissing(base[0], driver))
		}
	}
	return lists.Keep(merged, proto.Coefficients.IsLimit), missing
}

// raiseToDriver raises each merged formula to a driver's groups, or else to an estimate from its base. It reports
// whether no estimate was needed.
func (f *Fleet) raiseToDriver(merged, base formulaset.Set, groups []formulaset.Set, driver string) (complete bool) {
	complete = true
	for i := range merged {
		if !merged[i].IsLimit() { // it was left out for an earlier driver
			continue
		}
		var covered bool
		merged[i], covered = combineFormulas(merged[i], groups)
		if !covered {
			merged[i] = f.carryOver(base[i], merged[i], driver)
			complete = false
		}
	}
	return complete
}

// chooseGroups returns the groups of a family that are the parts of a formula for one driver.
func (f *Fleet) chooseGroups(family []formulaset.Set, driver string) []formulaset.Set {
	groups := lists.Keep(family, func(set formulaset.Set) bool { return set[0].Group.Driver == driver && hasCap(set) })
	if len(groups) < 2 {
		return groups
	}
	inUse := f.scopeOf(groups[0][0]).chooseTorches(lists.Map(groups, torchOf))
	if len(inUse) == 0 {
		return groups
	}
	return lists.Keep(groups, func(set formulaset.Set) bool { return slices.Contains(inUse, torchOf(set)) })
}

func hasCap(set formulaset.Set) bool { return len(set.Target(proto.TargetCap)) > 0 }

func torchOf(set formulaset.Set) string { return set[0].Group.Torch }

// FindGaps returns the GPUs with some drivers on which the formulas of a family may be too low, whether they are served
// as they are or merged.
func (f *Fleet) FindGaps(family []formulaset.Set, drivers []string) cover.Gaps {
	like := family[0][0]
	if !slices.ContainsFunc(family, hasCap) { // peaks promise nothing about other stacks
		return f.FindCommonGaps(like.Origin, like.Group.GPU, drivers...)
	}
	var parts []cover.Part
	for _, driver := range drivers {
		groups := f.chooseGroups(family, driver)
		base := widest(groups)
		for _, set := range groups {
			if fills(set, base) {
				parts = append(parts, f.partOf(set))
			}
		}
	}
	return f.findGaps(like.Origin, like.Group.GPU, drivers, parts)
}

func (f *Fleet) partOf(set formulaset.Set) cover.Part {
	s := f.scopeOf(set[0])
	part := cover.Part{Job: s.job(torchOf(set))}
	if s.cells != nil { // else its sweeps were removed, and only a pin keeps it
		part = f.findContext(s, torchOf(set)).part
	}
	group := set[0].Group
	part.Question = jobchange.Question{ChunkSize: group.ChunkSize, Env: proto.Cell{Env: group.Env}.ProgramEnv()}
	part.Question.Sizes = spanOf(set.Target(proto.TargetCap))
	return part
}

// spanOf returns the smallest domain that holds those of some formulas. There must be one.
func spanOf(formulas []proto.Coefficients) proto.Domain {
	span := formulas[0].Domain
	for _, c := range formulas {
		span.SeqLen = proto.Range{min(span.SeqLen[0], c.Domain.SeqLen[0]), max(span.SeqLen[1], c.Domain.SeqLen[1])}
		span.Batch = proto.Range{min(span.Batch[0], c.Domain.Batch[0]), max(span.Batch[1], c.Domain.Batch[1])}
	}
	return span
}

// FindCommonGaps returns the GPUs of a model with some drivers on which any answer may be too low.
func (f *Fleet) FindCommonGaps(origin proto.Origin, model string, drivers ...string) (gaps cover.Gaps) {
	for _, driver := range drivers {
		gaps = append(gaps, f.describeGPUs().Get(origin, model, driver).FindCommonGaps()...)
	}
	return gaps
}

// fills reports whether a group has a cap for every size for which another has one.
func fills(set, other formulaset.Set) bool {
	for _, c := range other.Target(proto.TargetCap) {
		if _, covered := formulaset.Raise(c, set.Target(proto.TargetCap)); !covered {
			return false
		}
	}
	return true
}

func describeMissing(like proto.Coefficients, driver string) proto.MissingFormula {
	group := like.Group
	group.Driver = driver
	group.CUDA = ""
	group.Torch = ""
	return proto.MissingFormula{
		Group:     group,
		QuotaKind: like.QuotaKind,
		Origin:    like.Origin,
		Reason:    string(answer.UnknownDriver),
		Targets:   []string{proto.TargetCap, proto.TargetReserve},
		Message: fmt.Sprintf("driver %s has no formulas of its own for some or all sizes, so those are unchecked "+
			"estimates or are left out: sweep these settings under it", driver),
	}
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
			best = set
			most = area
		}
	}
	return best
}

// carryOver adds to a formula what the quota for its largest size grows by under another driver. It returns merged,
// raised to that and marked as unchecked. Without such a quota it returns an item that has no target.
func (f *Fleet) carryOver(c, merged proto.Coefficients, driver string) proto.Coefficients {
	own, err := f.recommendLargest(c, c.Group.Driver)
	if err != nil {
		return proto.Coefficients{}
	}
	both, err := f.recommendLargest(c, c.Group.Driver+","+driver)
	if err != nil {
		return proto.Coefficients{}
	}
	inside := both.AllocatorCap - own.AllocatorCap
	c = formulaset.Add(c, "slack", float64(inside))
	if c.Target == proto.TargetReserve {
		c = formulaset.Add(c, "context", float64(both.Reserve-own.Reserve-inside))
	}
	merged, _ = formulaset.Raise(merged, []proto.Coefficients{c})
	verdict := proto.CheckUntested
	if formulaset.IsDraft(merged) {
		verdict = proto.CheckDraft
	}
	merged.Checked = &proto.Checked{Verdict: verdict}
	note := fmt.Sprintf("NOT MEASURED yet under driver %s: estimated from driver %s", driver, c.Group.Driver)
	merged.Notes = append(slices.Clip(merged.Notes), note)
	return merged
}

// recommendLargest returns the quota for the largest size of a formula, under a list of drivers. It is
// remembered, because a cap and its reserve need the same one, and so does each driver.
func (f *Fleet) recommendLargest(c proto.Coefficients, drivers string) (answer.Recommendation, error) {
	g := c.Group
	q := answer.Question{
		Subject: answer.Subject{
			Workload:  g.Workload.Name,
			Params:    g.Workload.Params,
			GPU:       g.GPU,
			Driver:    drivers,
			ChunkSize: g.ChunkSize,
			Env:       g.Env,
		},
		SeqLen: c.Domain.SeqLen[1],
		Batch:  c.Domain.Batch[1],
		Kind:   proto.QuotaAllocator,
		Origin: c.Origin,
	}
	type answerOrRefusal struct {
		answer  answer.Recommendation
		refusal error
	}
	key := memoKey{"largest", registry.KeyOf(c), q.SeqLen, q.Batch, drivers}
	known := remember(&f.Data, key, func() answerOrRefusal {
		r, err := Recommend(f, askAbout(q, g.Workload), Options{})
		return answerOrRefusal{r, err}
	})
	return known.answer, known.refusal
}
