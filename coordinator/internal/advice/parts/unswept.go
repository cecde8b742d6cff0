package parts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// NameUnswept rewords the warnings that no run vouches for some sizes, if that is because they were swept only under
// another driver, torch or version of the job. Their codes stay.
func (f *Fleet) NameUnswept(situation Situation, sizes proto.Domain, warnings warning.List) warning.List {
	isAboutSizes := func(w warning.Warning) bool {
		isSweptHere := w.Reason == wording.OnlyRecorded().Reason
		return (w.Code == warning.Untested || w.Code == warning.BeyondSweep) && !isSweptHere
	}
	canBeMeasured := len(situation.GPUs.Groups) > 0
	if !canBeMeasured || !slices.ContainsFunc(warnings, isAboutSizes) {
		return warnings
	}
	corners := []facts.Size{
		{SeqLen: sizes.SeqLen[0], Batch: sizes.Batch[0]},
		{SeqLen: sizes.SeqLen[1], Batch: sizes.Batch[1]},
	}
	corners = lists.Keep(corners, func(size facts.Size) bool { return situation.FindTestingSweep(size) == "" })
	for _, other := range f.listOtherStacks(situation) {
		isOnlyThere := func(size facts.Size) bool { return isSweptOnlyBy(other, situation.Knowledge, size) }
		if !slices.ContainsFunc(corners, isOnlyThere) {
			continue
		}
		here, there := describeDifference(situation.Knowledge, other)
		var reworded warning.List
		for _, w := range warnings {
			if isAboutSizes(w) {
				w = wording.SweptElsewhere(w, here, there)
			}
			reworded = reworded.With(w)
		}
		return reworded
	}
	return warnings
}

// listOtherStacks returns a job's results on its GPU model under each other driver, torch and version.
func (f *Fleet) listOtherStacks(situation Situation) (others []*facts.Knowledge) {
	own := situation.Group
	isOwnTorchInUse := situation.GPUs.HasTorch(situation.FullTorch(situation.Torch))
	paramsOf := func(t *facts.Table) string { return proto.EnvString(t.Group.Workload.Params) }
	// The first that matches is named, so every coordinator must have them in the same order.
	tables := f.Tables(situation.Origin, own.Workload.Name)
	slices.SortFunc(tables, func(a, b *facts.Table) int {
		byDriver := cmp.Compare(a.Group.Driver, b.Group.Driver)
		return cmp.Or(byDriver, cmp.Compare(paramsOf(a), paramsOf(b)))
	})
	for _, t := range tables {
		hasSettings := t.Group.ChunkSize == own.ChunkSize && maps.Equal(t.Group.Env, own.Env)
		isOfJob := t.Group.Workload.WithoutVersion().Equal(own.Workload.WithoutVersion())
		if t.Group.GPU != own.GPU || !hasSettings || !isOfJob {
			continue
		}
		open := func(torch string) *facts.Knowledge {
			return f.OpenOwn(t, facts.Settings{Env: situation.Env, Kind: situation.Kind, Torch: torch})
		}
		isOwnTable := t.Group.Driver == own.Driver && t.Group.Workload.Equal(own.Workload)
		if !isOwnTable && len(t.Torches()) == 0 {
			others = append(others, open(""))
		}
		for _, torch := range slices.Sorted(slices.Values(t.Torches())) {
			if !isOwnTable || (!situation.UsesTorch(torch) && isOwnTorchInUse) {
				others = append(others, open(torch))
			}
		}
	}
	return others
}

// isSweptOnlyBy reports whether a size lies between swept cells of other results, of which a job's own lack one.
func isSweptOnlyBy(other, own *facts.Knowledge, size facts.Size) bool {
	larger := proto.Domain{SeqLen: facts.From(size.SeqLen), Batch: facts.From(size.Batch)}
	smaller := proto.Domain{SeqLen: proto.Range{1, size.SeqLen}, Batch: proto.Range{1, size.Batch}}
	above := findSwept(other, facts.Filter{Domain: larger})
	below := findSwept(other, facts.Filter{Domain: smaller, Backward: true})
	if above == nil || below == nil {
		return false
	}
	isLacking := func(cell *facts.Fact) bool { return findSwept(own, facts.Filter{Domain: cell.Domain()}) == nil }
	return isLacking(above) || isLacking(below)
}

// findSwept returns the first of a job's results that a sweep has asked for, or nil.
func findSwept(known *facts.Knowledge, filter facts.Filter) *facts.Fact {
	filter.Test = known.MatchesTorch
	for cell := range known.Results.Select(filter) {
		if cell.IsSwept() {
			return cell
		}
	}
	return nil
}

// describeDifference names what each of two results ran under.
func describeDifference(own, other *facts.Knowledge) (here, there string) {
	name := func(what, version string) string { return fmt.Sprintf("%s %.64s", what, version) }
	switch {
	case own.Group.Driver != other.Group.Driver:
		return name("driver", own.Group.Driver), name("driver", other.Group.Driver)
	case !own.Group.Workload.Equal(other.Group.Workload):
		return "this version of the job", "another version"
	}
	return name("torch", own.FullTorch(own.Torch)), name("torch", other.FullTorch(other.Torch))
}
