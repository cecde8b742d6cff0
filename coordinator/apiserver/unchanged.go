package apiserver

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// isRemeasurement reports whether a comparison holds cells against their own earlier results. That is a rollout only
// if something has changed.
func isRemeasurement(view registry.View, c rollout.Comparison) bool {
	after := view.Sweeps[c.After]
	before := view.Sweeps[c.Before]
	if !after.Remeasured || c.IsReturn || !isSameStack(c.From, c.To, after.OpensOnlyChanges) {
		return false
	}
	return jobchange.Versions(view.JobsOf(after)).Agree(view.JobsOf(before))
}

// isSameStack reports whether two sides of a comparison have one. With mayLackTorch, a side counts as unchanged that
// names no torch, because none of its runs got that far.
func isSameStack(from, to proto.Stack, mayLackTorch bool) bool {
	if mayLackTorch && (from.Torch == "" || to.Torch == "") {
		return from.GPU == to.GPU && from.Driver == to.Driver
	}
	return from == to
}

// changesAmounts reports whether a report asks for other amounts, or says that a cell no longer fits its card. A cell
// that has only crashed keeps its result, and has a finding of its own.
func changesAmounts(view registry.View, after *registry.Sweep, d diff.Document) bool {
	crashed := lists.Keep(d.Report.Lost, func(l diff.Limit) bool {
		record := view.RecordOf(after, l.ID)
		return record == nil || record.FilledCard() == nil
	})
	severity := d.Severity()
	return severity.Changes > 0 || severity.Lost > len(crashed)
}

// wasQuietNight reports whether a sweep only confirmed its cells' results, and has been repeated since. No conclusion
// is made for it, since that takes replays, and a year of nightly sweeps would need them all after each restart.
func wasQuietNight(view registry.View, c rollout.Comparison) bool {
	after := view.Sweeps[c.After]
	before := view.Sweeps[c.Before]
	margin := cmp.Or(c.Margin, registry.Tolerance)
	for _, id := range after.Cells {
		now := view.RecordOf(after, id)
		if now.Cell.GPU != c.To.GPU || now.Cell.Driver != c.To.Driver {
			continue
		}
		if now.Replaced == 0 || !haveSameResult(view.RecordOf(before, id), now, margin) {
			return false
		}
	}
	return true
}

// haveSameResult reports whether two measurements of a cell have the same boundary, card and memory outside the
// allocator. The last may differ by the margin.
func haveSameResult(old, now *registry.Record, margin proto.Bytes) bool {
	if old.State() != now.State() || old.LeastNeed() != now.LeastNeed() {
		return false
	}
	oldRun := old.Recording()
	newRun := now.Recording()
	if oldRun == nil || newRun == nil || oldRun.Card.Total != newRun.Card.Total {
		return false
	}
	oldOutside, _ := oldRun.Meters.OutsideAllocator()
	newOutside, _ := newRun.Meters.OutsideAllocator()
	return max(oldOutside-newOutside, newOutside-oldOutside) <= margin
}
