package predict

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// wouldCheckOtherTorch reports whether a group's check runs would run under another torch than its results come from.
// They would never count for it, so each fit would order more. The planner knows of the agents' torch. Of a job that
// brings its own, only the last run tells.
func wouldCheckOtherTorch(v registry.View, f plan.Fit) bool {
	like := f.Records[0]
	if f.Sweep == nil || like.Cell.Torch != "" {
		return false
	}
	sponsor := v.Sweeps[f.Sweep.ID]
	if sponsor == nil {
		return false
	}
	cohort := registry.AwaitedGroupOf(like)
	for _, id := range slices.Backward(sponsor.Checks) {
		check := v.Records.Get(registry.Key{Origin: f.Key.Origin, Cell: id})
		isAlike := check != nil && check.Cell.Torch == "" && registry.AwaitedGroupOf(check) == cohort
		if isAlike && check.HasShownNeed() {
			hadOtherTorch := f.Group.Torch != "" && check.Group().Torch != f.Group.Torch
			return hadOtherTorch && !hasRunUnderOwnTorchSince(f, check)
		}
	}
	return false
}

// hasRunUnderOwnTorchSince reports whether a cell that names no torch has run under the group's after a check run has
// ended, as it does when an upgrade is undone.
func hasRunUnderOwnTorchSince(f plan.Fit, check *registry.Record) bool {
	ended := check.Runs[len(check.Runs)-1].Index
	isLater := func(run registry.Run) bool { return run.Index > ended && run.Stack.Torch == f.Group.Torch }
	return slices.ContainsFunc(slices.Concat(f.Records, f.Related), func(rec *registry.Record) bool {
		return rec.Cell.Torch == "" && slices.ContainsFunc(rec.Runs, isLater)
	})
}
