package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/refusal"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// mostRerun is how many cells one log entry restarts. Their keys take about 700 kB.
const mostRerun = 10_000

// Heal finds the traces and memory models that the store has lost. Unless dryRun is set, it makes a lost
// bucket anew, and has their cells measured again where an online agent can run them;
// until then, their present results answer questions. It refuses a folder that holds no store, which may only be
// unmounted. It fails as the store, the queue and Registry.Propose do.
func (k *Keeper) Heal(ctx context.Context, dryRun bool) (apitypes.Healing, error) {
	if store := k.Store; store != nil {
		if _, err := store.Fleets(ctx); errors.Is(err, trace.ErrNoFolder) {
			const why = "the folder in traces.dir is missing or empty on the leader's machine: " +
				"mount it, and all goes on by itself. If it is lost for good, add --new-store"
			return apitypes.Healing{}, &refusal.Error{Why: why}
		}
	}
	return k.heal(ctx, dryRun, false)
}

// HealInNewStore is Heal for a store whose folder may be lost for good. It makes that anew too.
func (k *Keeper) HealInNewStore(ctx context.Context, dryRun bool) (apitypes.Healing, error) {
	return k.heal(ctx, dryRun, true)
}

func (k *Keeper) heal(ctx context.Context, dryRun, isFolderLost bool) (apitypes.Healing, error) {
	var madeFolder string
	if store := k.Store; store != nil && !dryRun {
		var err error
		if madeFolder, err = store.Prepare(ctx); errors.Is(err, trace.ErrNoBucket) {
			const why = "the trace store's bucket is gone, and the coordinator's keys may not make it: " +
				"make it, and heal again"
			return apitypes.Healing{}, &refusal.Error{Why: why}
		} else if err != nil {
			return apitypes.Healing{}, fmt.Errorf("prepare the trace store: %w", err)
		}
	}
	view, stored, err := k.listStore(ctx)
	if err != nil && !(isFolderLost && errors.Is(err, trace.ErrNoFolder)) {
		return apitypes.Healing{}, err
	}
	agents, err := k.Queue.Agents(ctx)
	if err != nil {
		return apitypes.Healing{}, fmt.Errorf("%w: %w", refusal.ErrAgentsUnknown, err)
	}
	out, programs := findMissing(view, stored)
	out.DryRun, out.Index, out.MadeFolder = dryRun, view.AppliedIndex, madeFolder
	rerun := registry.Retract{Seen: view.AppliedIndex, Programs: programs, KeepResults: true, Lost: true}
	count := 0
	canRun := inventory.Runners(agents)
	verdicts := inventory.Judge(view)
	for i, cell := range out.Cells {
		key := registry.Key{Origin: cell.Origin, Cell: cell.ID}
		record := view.Records.Get(key)
		keepsTorch := !verdicts.WouldChangeTorch(cell.Origin, cell.Cell, record.Group().Torch)
		if count == mostRerun || !canRun(cell.Origin, cell.Cell) || !keepsTorch {
			continue
		}

		count++
		out.Cells[i].Rerun = true
		if record.Settled == nil {
			rerun.Unfinished = append(rerun.Unfinished, key)
		} else {
			rerun.Rerun = append(rerun.Rerun, key)
		}
	}
	k.missing.Store(int64(out.Missing))
	if dryRun || count+len(programs) == 0 {
		return out, nil
	}
	reply, err := k.Request(ctx, registry.Command{Retract: &rerun})
	if err != nil {
		return apitypes.Healing{}, fmt.Errorf("record the missing traces again: %w", err)
	}
	out.Index = reply.Index
	return out, k.countMissing(ctx)
}

// listStore returns the objects of the trace store, and a view that refers only to what was stored before the
// listing began.
func (k *Keeper) listStore(ctx context.Context) (registry.View, map[proto.Digest]bool, error) {
	view, stored := k.Registry.View(), map[proto.Digest]bool{"": true}
	if k.Store == nil {
		return view, nil, &refusal.Error{Why: "this coordinator cannot list its trace store"}
	}
	for o, err := range k.Store.Objects(ctx) {
		if errors.Is(err, trace.ErrNoBucket) {
			break
		} else if err != nil {
			return view, stored, fmt.Errorf("look for missing traces: %w", err)
		}
		stored[o.Digest] = true
	}
	return view, stored, nil
}

// findMissing returns the cells, finished or not, that need an object which is not stored, and the families whose
// memory model is not. A recording that could not be read when its cell or family needed it counts as missing, even
// if it is there now. Earlier measurements and late results are left out, since no answer needs their traces.
func findMissing(v registry.View, stored map[proto.Digest]bool) (out apitypes.Healing, programs []registry.FamilyKey) {
	missing := map[proto.Digest]bool{}
	out.Cells = []apitypes.HealedCell{}
	for key, record := range v.Records.All() {
		if record.State() == proto.CellCancelled {
			continue
		}
		lost := slices.DeleteFunc(objectsOf(record), func(d proto.Digest) bool { return stored[d] })
		lost = append(lost, listUnread(record)...)
		if len(lost) > 0 {
			slices.Sort(lost)
			sweeps := record.Sweeps
			if record.IsCheck() {
				sweeps = []proto.MatrixID{record.Check.Sweep}
			}
			out.Cells = append(out.Cells, apitypes.HealedCell{
				ID: key.Cell, Origin: key.Origin, Cell: record.Cell, Missing: slices.Compact(lost), Sweeps: sweeps,
			})
			for _, d := range lost {
				missing[d] = true
			}
		}
	}
	unbuilt := 0
	for _, key := range slices.SortedFunc(maps.Keys(v.Programs), registry.FamilyKey.Compare) {
		if p := v.Programs[key]; !stored[p.Digest] {
			programs, missing[p.Digest] = append(programs, key), true
		} else if predict.IsForUnreadRecording(p.Refused) {
			programs = append(programs, key)
			unbuilt++
		}
	}
	slices.SortFunc(out.Cells, func(a, b apitypes.HealedCell) int {
		return cmp.Or(cmp.Compare(a.Origin, b.Origin), a.Cell.Compare(b.Cell))
	})
	out.Missing = len(missing) + unbuilt
	return out, programs
}

// listUnread returns the recording for want of which a cell's boundary is only bisected, if there is one.
func listUnread(record *registry.Record) []proto.Digest {
	p := record.Prediction
	isBisected := record.Settled == nil || record.Settled.State == proto.CellBisected
	if !isBisected || p == nil || !predict.IsForUnreadRecording(p.Refused) {
		return nil
	}
	return []proto.Digest{p.Trace}
}

func (k *Keeper) countMissing(ctx context.Context) error {
	view, stored, err := k.listStore(ctx)
	if err == nil {
		found, _ := findMissing(view, stored)
		k.missing.Store(int64(found.Missing))
	}
	return err
}

// MissingTraces returns how many needed objects the trace store lacked at the leader's last look. It is 0 on a
// follower.
func (k *Keeper) MissingTraces() int { return int(k.missing.Load()) }

// Watch counts the missing objects at intervals, until ctx ends. Listing a large store takes at most a hundredth of
// the time.
func (k *Keeper) Watch(ctx context.Context) error {
	const auditsBetweenLooks = 12
	defer k.missing.Store(0)
	for wait := k.cfg.AuditEvery; k.Store != nil; {
		if pause(ctx, wait, nil); ctx.Err() != nil {
			break
		}
		began := time.Now()
		if err := k.countMissing(ctx); err != nil {
			k.Log.Debug("cannot look for missing traces, will retry", "error", err) // its health has its own alert
		}
		wait = max(auditsBetweenLooks*k.cfg.AuditEvery, 100*min(time.Since(began), time.Minute))
	}
	return nil
}
