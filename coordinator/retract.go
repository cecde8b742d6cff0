package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxRetracted is how many cells one log entry retracts. Their keys take about 700 kB.
const maxRetracted = 10_000

// Retract takes results or imports back, or removes a sweep. It fails with ErrUnknownSweep,
// a RefusedError, and as Registry.Propose does.
func (c *Coordinator) Retract(ctx context.Context, r RetractRequest) (Retraction, error) {
	view := c.registry.View()
	retract, err := makeRetractCommand(r, view)
	if err != nil {
		return Retraction{}, err
	}
	cmd := registry.Command{Retract: retract}
	after, reply := view.After(cmd.TrimFor(view.Members))
	if reply.Refused != "" {
		return Retraction{}, &RefusedError{Why: reply.Refused}
	}
	out := describeRetraction(view, after)
	out.DryRun, out.Index = r.DryRun, view.AppliedIndex
	if !r.DryRun {
		if reply, err = c.request(ctx, cmd); err != nil {
			return Retraction{}, fmt.Errorf("retract: %w", err)
		}
		out.Index = reply.Index
	} else if r.Sweep != "" {
		preview, err := c.previewRetraction(ctx, view, after)
		out.Preview = &preview
		return out, err
	}
	return out, nil
}

func makeRetractCommand(r RetractRequest, v registry.View) (*registry.Retract, error) {
	cmd, sweep := &registry.Retract{Seen: cmp.Or(r.Seen, v.AppliedIndex), KeepResults: true}, v.Sweeps[r.Sweep]
	cmd.WithLaterRuns = r.Sweep != ""
	cmd.WithUnfinished = cmd.WithLaterRuns
	switch hasImports, hasCells := len(r.Imports) > 0, len(r.Cells) > 0; {
	case hasImports && r.Sweep == "" && !hasCells && !r.Remove:
		for _, g := range r.Imports {
			cmd.Imports = append(cmd.Imports, registry.KeyOf(proto.Coefficients{Origin: proto.OriginImported, QuotaKind: g.QuotaKind, Group: g.Group}))
		}
		slices.SortFunc(cmd.Imports, registry.GroupKey.Compare)
		cmd.Imports = slices.Compact(cmd.Imports)
		return cmd, nil
	case hasImports || r.Sweep == "" || hasCells == r.Remove:
		return nil, &RefusedError{Why: "name one of: imports, a sweep and some of its cells, or a sweep to remove"}
	case len(r.Cells) > maxRetracted:
		return nil, &RefusedError{Why: fmt.Sprintf("at most %d cells can be retracted at once: narrow them down, or remove the sweep", maxRetracted)}
	case sweep == nil:
		return nil, fmt.Errorf("retract %q: %w", r.Sweep, ErrUnknownSweep)
	case r.Remove && sweep.Standing() && v.RolloutOf(sweep).ReplacedBy == "":
		return nil, &RefusedError{Why: fmt.Sprintf("sweep %s is a rollout policy in force: first submit a changed matrix named %q to replace it, "+
			"or end it with fleetctl matrix cancel %[1]s, after which no new card or driver is swept", sweep.ID, sweep.Name)}
	case r.Remove:
		cmd.Sweeps = []proto.MatrixID{sweep.ID}
	default:
		cmd.Of = sweep.ID
	}
	for _, id := range r.Cells {
		key := registry.Key{Origin: sweep.Origin, Cell: id}
		record := v.Records.Get(key)
		switch {
		case record == nil || !slices.Contains(record.Sweeps, sweep.ID) && !slices.Contains(sweep.Checks, id):
			return nil, &RefusedError{Why: fmt.Sprintf("sweep %s has no cell %.80q", sweep.ID, id)}
		case v.RecordOf(sweep, id) != record && !record.Resumes(v.RecordOf(sweep, id)):
			return nil, &RefusedError{Why: fmt.Sprintf("a later sweep has measured %s again, so no answer rests on this result: remove sweep %s to be rid of it", record.Cell, sweep.ID)}
		}
		cmd.Cells = append(cmd.Cells, key)
	}
	return cmd, nil
}

// describeRetraction compares the views before and after a retraction.
func describeRetraction(before, after registry.View) Retraction {
	out := Retraction{Sweeps: []proto.MatrixID{}, Refitted: []FormulaGroup{}, Restored: []FormulaGroup{}, Withdrawn: []FormulaGroup{}, StillUsed: []string{}}
	for _, id := range slices.Sorted(maps.Keys(before.Sweeps)) {
		if after.Sweeps[id] == nil {
			out.Sweeps = append(out.Sweeps, id)
		}
	}
	changed, kept := map[registry.GroupKey]bool{}, map[registry.GroupKey]bool{}
	for old, now := range after.Records.Since(before.Records) {
		if now != nil && now.IsKept() && !old.IsKept() {
			out.Kept++
			kept[registry.GroupOf(old)] = true
		}
		if now != nil && now.Settled == old.Settled {
			continue
		}
		changed[registry.GroupOf(old)] = true
		switch {
		case old.IsCheck() || old.IsKept() || old.State() == proto.CellCancelled:
		case now == nil || now.State() == proto.CellCancelled:
			out.Lost++
		case now.Settled == nil:
			out.Rerun++
		default:
			out.Reverted++
		}
	}
	inUse := map[proto.Pool]bool{}
	for _, gpu := range before.Inventory.GPUs {
		inUse[gpu.Stack.Pool(gpu.Origin)] = true
	}
	for _, key := range slices.SortedFunc(maps.Keys(before.Coefficients), registry.GroupKey.Compare) {
		old, now := before.Coefficients[key], after.Coefficients[key]
		switch group := (FormulaGroup{Group: old.Models[0].Group, QuotaKind: key.QuotaKind}); {
		case now == nil:
			out.Withdrawn = append(out.Withdrawn, group)
			if kept[key] && !changed[key] {
				continue // all its cells go on answering
			}
			if driver := group.Group.Driver; inUse[proto.PoolOf(key.Origin, group.Group.GPU, driver)] && !slices.Contains(out.StillUsed, driver) {
				out.StillUsed = append(out.StillUsed, driver)
			}
		case now != old:
			out.Restored = append(out.Restored, group)
		case changed[key] || kept[key]:
			out.Refitted = append(out.Refitted, group)
		}
	}
	stillUsed := upkeep.Referred(after)
	for digest := range upkeep.Referred(before) {
		if digest != "" && !stillUsed[digest] {
			out.Traces++
		}
	}
	return out
}

// CanRetract reports whether a cell has something to take back. A cancelled one has no result, but its runs count.
func CanRetract(cell proto.CellReport) bool {
	if cell.State == proto.CellCancelled {
		return cell.Probes > 0 || len(cell.Recordings) > 0
	}
	return !slices.Contains([]proto.CellState{proto.CellPending, proto.CellRunning, proto.CellRecorded}, cell.State)
}
