package plan

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// compareWith describes the group's inputs, and finds whether the committed set was made from them.
func (g *group) compareWith(v registry.View) {
	set := v.Coefficients[g.fit.Key]
	for _, records := range [][]*registry.Record{g.fit.Records, g.fit.Checks, g.fit.Failed} {
		slices.SortFunc(records, compareSizes)
	}
	like := g.fit.Records[0].Cell
	g.families = registry.FamiliesOf(g.fit.Key.Origin, like)
	like.CUDA = g.fit.Group.CUDA
	like.Torch = g.fit.Group.Torch
	g.named = registry.FamiliesOf(g.fit.Key.Origin, like)
	g.models = g.findModels(v)
	g.fit.Programs = lists.AddNew(nil, g.models[:]...)
	servesOthers := g.chooseSponsor(v.Sweeps)
	var tasks []string
	sizes, inputs, recordings := map[[2]int]bool{}, sha256.New(), 0
	fmt.Fprintln(inputs, g.models, g.fit.Sizes)
	if g.fit.Sweep != nil {
		fmt.Fprintln(inputs, g.fit.Sweep.ID)
	}
	if servesOthers {
		fmt.Fprintln(inputs, g.fit.Largest, g.fit.MostChecks)
	}
	if slices.ContainsFunc(g.fit.Records, mayHaveSteps) { // a fit of release 0.15.0 has no margin for uneven ones
		fmt.Fprintln(inputs, "steps")
	}
	for _, rec := range slices.Concat(g.fit.Records, g.fit.Checks, g.fit.Failed) {
		if g.cohort.servesUnfinishedSweep(v, rec) { // its new runs must not start a running fit over
			fmt.Fprintln(inputs, rec.Key.Cell, rec.Missed())
		} else {
			describeResult(inputs, rec)
		}
		if rec.Recording() != nil {
			recordings++
		}
	}
	for _, id := range slices.Concat(g.cohort.othersMisses, g.cohort.listOthersChecks()) {
		fmt.Fprintln(inputs, id)
	}
	for _, excess := range g.cohort.listOthersExcesses() {
		fmt.Fprintln(inputs, excess)
	}
	for _, key := range g.cohort.listOthersMisfits() {
		fmt.Fprintln(inputs, key.Cell, "filled the card")
	}
	for _, rec := range g.fit.Records {
		if run := rec.Recording(); run != nil {
			tasks = append(tasks, string(run.Task))
			g.outdated = g.outdated || set == nil || !isEvidence(set, run.Task)
		}
		if HasBoundary(rec) {
			sizes[[2]int{rec.Cell.SeqLen, rec.Cell.Batch}] = true
		}
	}
	g.committed, g.bounded, g.fit.Recordings = set, len(sizes), strings.Join(tasks, " ")
	g.outdated = g.outdated || set != nil && len(set.Evidence) > recordings
	if g.bounded >= fewestCells || g.bounded > 0 && set != nil && limitInputsOf(set) != "" { // formulas shrink with their evidence
		g.setInputs(fmt.Sprintf("%x", inputs.Sum(nil)[:16]))
		if v.NoFormulas[g.fit.Key] == g.fit.Inputs {
			g.gaveNoFormula = true
			g.outdated = false
			return
		}
		g.inherited = !g.outdated && g.isInherited(v)
		g.outdated = !g.inherited && (g.outdated || set == nil || limitInputsOf(set) != g.fit.Inputs)
	}
}

func mayHaveSteps(rec *registry.Record) bool {
	run := rec.Recording()
	return rec.Cell.Workload.HasSweepArguments() || (run != nil && run.Steps != nil && len(run.Steps.Kinds) > 0)
}

// describeResult writes all that the formulas take from a finished record.
func describeResult(inputs hash.Hash, rec *registry.Record) {
	fmt.Fprintln(inputs, rec.Key.Cell, rec.IsCheck(), int64(rec.Settled.Boundary.Boundary), int64(rec.LeastNeed()))
	// A new measurement may have the same boundary and another CUDA context. And what 0.5.0 made of a miss is not kept.
	if len(rec.Earlier) > 0 || rec.Missed() || rec.FilledCard() != nil {
		fmt.Fprintln(inputs, rec.Settled.Index)
	}
	if excess := rec.Excess(); excess > 0 {
		fmt.Fprintln(inputs, int64(excess))
	}
	if rec.Excess() > registry.Tolerance { // up to release 0.10.0, a fit did not spread it over the sizes around
		fmt.Fprintln(inputs, "spread")
	}
	// A cell that is certified later may stand in for a check run.
	if len(rec.Earlier) == 0 && rec.Settled.Revision > 1 {
		fmt.Fprintln(inputs, rec.Settled.State)
	}
}

func compareSizes(a, b *registry.Record) int {
	return cmp.Or(a.Cell.SeqLen-b.Cell.SeqLen, a.Cell.Batch-b.Cell.Batch, cmp.Compare(a.Key.Cell, b.Key.Cell))
}

// These are added to the inputs of a fit that may order no check runs, and of one that rests on outdated results. It
// is then made again once that has ended.
const (
	uncheckedInputs = "-outdated"
	oldInputs       = "-old"
)

// setInputs holds the check runs back while they would not count: while the group's answers rest on outdated results,
// and while its GPUs have another torch. That alone calls for no fit.
func (g *group) setInputs(digest string) {
	like := &g.fit.Records[0].Cell
	wouldNotCount := g.lacksItsTorch || g.cohort.outdated.holdsBack(g.fit.Group.Torch, like)
	isHeldBack := g.fit.Sweep != nil && wouldNotCount
	if isHeldBack {
		g.fit.Sweep = nil
	}
	g.fit.Inputs = digest
	g.fit.IsOutdated = false
	if g.committed != nil && limitInputsOf(g.committed) == digest {
		return
	}
	g.isProvisional = true
	if isHeldBack {
		g.fit.Inputs += uncheckedInputs
	}
	if g.cohort.outdated.hasCells(g.fit.Group.Torch, like) {
		g.fit.IsOutdated = true
		g.fit.Inputs += oldInputs
	}
}

// limitInputsOf returns what a set's cap and reserve were fitted to; "" if it has neither.
func limitInputsOf(set *registry.CoefficientSet) string {
	return set.Models[len(set.Models)-1].LimitModel().Inputs
}

// isInherited reports whether an older build made the last fit after the group's last sweep was submitted. The
// oldest fitted only peaks, and nothing for a group without recordings, so the group that it borrows from tells.
func (g *group) isInherited(v registry.View) bool {
	set := g.committed
	if set == nil && g.cohort.recorded.len() > 0 {
		set = v.Coefficients[registry.GroupOf(g.cohort.recorded.first())]
	}
	if set == nil {
		return false
	}
	if m := set.Models[len(set.Models)-1].LimitModel(); m.Checked != nil || m.Inputs != "" && set != g.committed {
		return false
	}
	isLater := func(id proto.MatrixID) bool { return v.Sweeps[id] != nil && v.Sweeps[id].Submission.Index > set.Index }
	isAskedForSince := func(rec *registry.Record) bool {
		wasResumed := rec.Settled.Revision > 1 && rec.Settled.Index > set.Index // as when its driver has come back
		return wasResumed || slices.ContainsFunc(rec.Sweeps, isLater)
	}
	return !slices.ContainsFunc(g.fit.Records, isAskedForSince)
}

// isEvidence searches the committed evidence, which the registry keeps sorted.
func isEvidence(set *registry.CoefficientSet, task proto.TaskID) bool {
	_, found := slices.BinarySearch(set.Evidence, task)
	return found
}
