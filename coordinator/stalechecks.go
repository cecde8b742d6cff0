package coordinator

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// discardStaleChecks deletes the check runs whose caps were wrong, in the groups of some cells that are measured
// afresh. A check run that is repeated keeps its cap, which may date from a time when the job needed more or less. It
// would count against every later memory model, and keep the answers high. The planner orders new ones instead.
//
// A run that has missed goes only together with all of its group, or the rest would vouch for a model that has
// forgotten what it showed. A run that needed clearly more than a larger cell stays, since new ones might not come upon
// that size again. A run that has only crashed goes in any case, since nothing says whether its cap was right.
func (c *Coordinator) discardStaleChecks(ctx context.Context, origin proto.Origin, cells []proto.Cell) error {
	view := c.registry.View()
	torches := findMeasuredGroups(view, origin, cells)
	var stale []registry.Key
	checks := map[registry.GroupKey][]*registry.Record{}
	swept := map[registry.GroupKey][]*registry.Record{}
	for _, record := range view.Records.All() {
		r := record.InForce()
		torch, isMeasuredAgain := torches[registry.AwaitedGroupOf(r)]
		if r.Settled == nil || !isMeasuredAgain {
			continue
		}
		group := registry.GroupOf(r)
		if !record.IsCheck() {
			swept[group] = append(swept[group], r)
		}
		// One that a matrix has asked for since still vouches as a check run. It stays as an ordinary cell.
		if r.Check != nil && isOfTorch(r, torch) {
			checks[group] = append(checks[group], r)
		}
	}
	for group, ofGroup := range checks {
		showsFall := func(r *registry.Record) bool { return r.IsCheck() && exceedsLargerCell(r, swept[group]) }
		allGo := slices.ContainsFunc(ofGroup, hadWrongCap) && !slices.ContainsFunc(ofGroup, showsFall)
		for _, r := range ofGroup {
			onlyMisleads := hadLooseCap(r) && !showsFall(r)
			if allGo || onlyMisleads || !r.HasShownNeed() {
				stale = append(stale, r.Key)
			}
		}
	}
	slices.SortFunc(stale, registry.Key.Compare)
	return c.discardChecks(ctx, stale)
}

// discardCrashedChecks deletes the check runs that have only crashed, in the groups of a sweep that allows more check
// runs than theirs did. No size is checked twice, so one that crashed while the job was broken would stay untested.
func (c *Coordinator) discardCrashedChecks(ctx context.Context, sweep registry.AddSweep) error {
	view := c.registry.View()
	torches := findMeasuredGroups(view, sweep.Origin, sweep.Cells)
	var crashed []registry.Key
	for _, r := range view.Records.All() {
		if !r.IsCheck() || r.State() != proto.CellFailed || r.HasShownNeed() {
			continue
		}
		torch, isInGroup := torches[registry.AwaitedGroupOf(r)]
		own := view.Sweeps[r.Check.Sweep]
		allowsMore := own != nil && sweep.Search.Checks > own.Search.Checks
		if isInGroup && isOfTorch(r, torch) && allowsMore {
			crashed = append(crashed, r.Key)
		}
	}
	slices.SortFunc(crashed, registry.Key.Compare)
	return c.discardChecks(ctx, crashed)
}

// findMeasuredGroups returns the groups in which some of the cells have finished, each with the torch that those name.
func findMeasuredGroups(view registry.View, origin proto.Origin, cells []proto.Cell) map[registry.GroupKey]string {
	torches := map[registry.GroupKey]string{}
	for _, cell := range cells {
		if r := view.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()}); r != nil && r.Settled != nil {
			torches[registry.AwaitedGroupOf(r)] = cell.Torch
		}
	}
	return torches
}

// isOfTorch reports whether a check run names the version that some cells name, or has run under it.
func isOfTorch(r *registry.Record, named string) bool {
	return r.Cell.Torch == named || (named != "" && r.Group().Torch == named)
}

func hadWrongCap(r *registry.Record) bool { return hadLooseCap(r) || r.Missed() }

func hadLooseCap(r *registry.Record) bool {
	return r.Tested() && models.IsLooseCap(r.Check.Cap, r.LeastNeed())
}

// exceedsLargerCell reports whether a check run needed more than a larger cell, by as much as counts for a jump.
func exceedsLargerCell(check *registry.Record, swept []*registry.Record) bool {
	return slices.ContainsFunc(swept, func(r *registry.Record) bool {
		isLarger := r.Cell.SeqLen >= check.Cell.SeqLen && r.Cell.Batch >= check.Cell.Batch
		fall := int64(check.LeastNeed() - r.LeastNeed())
		return isLarger && r.Settled.Boundary.Boundary > 0 && fall >= jumps.Least(int64(r.LeastNeed()))
	})
}
