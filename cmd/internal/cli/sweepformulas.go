package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// mostGroupsShown bounds the formulas that a sweep's status ends on, so that they do not push its cells off the screen.
const mostGroupsShown = 6

// ChooseSweepFormulas returns the formulas that a sweep's status shows, and how many groups it leaves out. Unless
// explain is set, those are the ones for the plainest settings, and none while the sweep may still replace them.
func ChooseSweepFormulas(r proto.Report, explain bool) (_ Formulas, more int) {
	sets := formulaset.Split(dropOthersDoubts(r))
	f := NewFormulas(sets, explain, WritePeakSums).WithRuns(r.Cells)
	if explain || len(sets) == 0 {
		return f, 0
	}
	if r.State == registry.SweepRunning || r.IsFitting() {
		return Formulas{}, 0
	}

	f.omitsPhases = true
	first := describeSettings(sets[0][0].Group)
	f.families = lists.Keep(f.families, func(family []formulaset.Set) bool {
		return describeSettings(family[0][0].Group) == first
	})
	f.families = f.families[:min(len(f.families), mostGroupsShown)]
	return f, len(sets) - len(f.sets())
}

// dropOthersDoubts returns a sweep's formulas without the untrusted pieces that lie outside its own sizes. Those come
// from other sweeps of the job, and say nothing about this one's answers.
func dropOthersDoubts(r proto.Report) []proto.Coefficients {
	type settings struct {
		chunkSize int
		env       string
	}
	spans := map[settings]formulaset.Sizes{}
	for _, c := range r.Cells {
		key := settings{c.ChunkSize, proto.EnvString(c.Env)}
		size := formulaset.Size{SeqLen: c.SeqLen, Batch: c.Batch}
		spans[key] = formulaset.Sizes{append(spans[key], size.Domain()).Span()}
	}

	return lists.Keep(r.Coefficients, func(c proto.Coefficients) bool {
		span := spans[settings{c.Group.ChunkSize, proto.EnvString(c.Group.Env)}]
		isOutside := len(span) > 0 && len(span.Within(c.Domain)) == 0
		return !c.IsLimit() || !isOutside || formulaset.IsTrusted(c)
	})
}

// DescribeMissing says which formulas a sweep lacks, in one line for each reason, which names the first group that it
// applies to. A formula that only waits for a newer fit is not called missing.
func DescribeMissing(r proto.Report) (lines []string) {
	type formulaKey struct {
		group  registry.GroupKey
		target string
	}
	isShown := map[formulaKey]bool{}
	for _, c := range r.Coefficients {
		isShown[formulaKey{registry.KeyOf(c), c.Target}] = true
	}
	describe := func(m proto.MissingFormula) string {
		group := registry.KeyOf(proto.Coefficients{Group: m.Group, QuotaKind: m.QuotaKind, Origin: m.Origin})
		lacking := lists.Keep(m.Targets, func(target string) bool { return !isShown[formulaKey{group, target}] })
		if len(lacking) == 0 {
			return ": " + m.Message
		}
		if slices.Contains(lacking, proto.TargetCap) {
			return " has no formula: " + m.Message
		}
		return " has no formula for " + strings.Join(lacking, ", ") + ": " + m.Message
	}
	for _, group := range lists.Group(r.Missing, describe) {
		name := GroupTitle(group[0].Group)
		if len(group) > 1 {
			name += fmt.Sprintf(" (and %s)", lists.Counted(len(group)-1, "other group"))
		}
		lines = append(lines, name+describe(group[0]))
	}
	return lines
}
