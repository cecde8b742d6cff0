package upkeep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/refusal"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// LeastKeep is the shortest time for which objects that nothing refers to are
// kept: an agent's outbox and a person's download get that long.
const LeastKeep = 24 * time.Hour

// Retention is how the leader keeps the trace store from growing. The zero value
// removes nothing by itself.
type Retention struct {
	// Keep is for how long an object stays that the registry does not refer to;
	// 0 is for ever. Nothing is removed from a store that another fleet has marked.
	Keep time.Duration
	// Every is how often the leader looks; 0 is 6 h.
	Every time.Duration
}

// Validate returns what is wrong with r, or nil.
func (r Retention) Validate() error {
	if r.Keep != 0 && r.Keep < LeastKeep {
		return fmt.Errorf("objects must be kept for %s at least, not %s", LeastKeep, r.Keep)
	}
	if r.Every < 0 {
		return errors.New("the garbage collection interval cannot be negative")
	}
	return nil
}

// CollectRequest is how to look for garbage.
type CollectRequest struct {
	// Keep is Retention.Keep of this once, LeastKeep at least.
	Keep time.Duration
	// DryRun removes nothing.
	DryRun bool
	// Force removes even if most of the store would go.
	Force bool
	// ForgetFleet has the ids of other fleets that no longer use the store, with commas between them. Their marks are
	// removed, and with them the protection of their objects.
	ForgetFleet string
}

// MostGarbage is how many objects a Collection lists, and removes at once.
const MostGarbage = 10_000

// restoreClock remembers since when this node has known of the last restore.
type restoreClock struct {
	mu       sync.Mutex // guards the rest
	restored uint64     // View.Restored as it was seen last
	since    time.Time  // when it was first seen like that, if it was restored
}

// restoredFor is for how long this node has known the restore that the view
// comes from; ok is false when it was never restored.
func (r *restoreClock) restoredFor(v registry.View, now time.Time) (d time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.Restored == 0 {
		return 0, false
	}
	if r.restored != v.Restored {
		r.restored, r.since = v.Restored, now
	}
	return now.Sub(r.since), true
}

// Retain collects at intervals until ctx ends.
func (k *Keeper) Retain(ctx context.Context) error {
	r := k.cfg.Retention
	if r.Keep == 0 || k.Store == nil {
		return nil
	}
	for wait := r.Every / 6; ; wait = r.Every {
		pause(ctx, wait, nil)
		if ctx.Err() != nil {
			return nil
		}
		got, err := k.Collect(ctx, CollectRequest{Keep: r.Keep})
		switch refused, isRefused := errors.AsType[*refusal.Error](err); {
		case err == nil:
			k.Log.Info("removed unused objects from the trace store", "removed", got.Removed,
				"freed_bytes", int64(got.Freed), "found", got.Found, "objects", got.Objects)
		case isRefused:
			k.Log.Warn("skipped garbage collection of the trace store", "why", refused.Why)
		case ctx.Err() == nil:
			k.Log.Warn("garbage collection of the trace store failed, will retry", "error", err)
		}
	}
}

// Collect looks for objects that the registry does not refer to, and removes
// those that are old enough. Only a leader can: with registry.ErrNotLeader
// nothing was looked at. A refusal.Error says what stands against it.
//
// What makes it safe beside agents at work is the order. A result refers to
// objects that were put, or put again, right before it was reported
// (trace.RefreshAfter), and every report that was stored before the last
// moment without any is in the view, which comes after the listing. So an object that is
// older than that moment by more than the refresh, and is not in the view, will
// not be referred to by what is on its way.
func (k *Keeper) Collect(ctx context.Context, r CollectRequest) (apitypes.Collection, error) {
	got, err := k.collect(ctx, r)
	result := collectDone
	switch {
	case errors.As(err, new(*refusal.Error)):
		result = collectRefused
	case err != nil:
		result = collectFailed
	case r.DryRun:
		result = collectDry
	}
	k.metrics.collections.WithLabelValues(result).Inc()
	return got, err
}

func (k *Keeper) collect(ctx context.Context, r CollectRequest) (apitypes.Collection, error) {
	leading, _ := k.Registry.Leadership()
	last := k.ReportsTaken()
	switch {
	case k.Store == nil:
		return apitypes.Collection{}, &refusal.Error{Why: "this coordinator cannot list its trace store"}
	case r.Keep < LeastKeep:
		why := fmt.Sprintf("objects must be kept for %s at least", LeastKeep)
		return apitypes.Collection{}, &refusal.Error{Why: why}
	case !leading:
		return apitypes.Collection{}, &registry.NotLeaderError{}
	case last.IsZero():
		const why = "results are still queued and may refer to objects that look unused; try again later"
		return apitypes.Collection{}, &refusal.Error{Why: why}
	}
	now := k.Now()
	got := apitypes.Collection{DryRun: r.DryRun, Before: now.Add(-r.Keep), Garbage: []trace.StoredObject{}}
	if limit := last.Add(-2 * trace.RefreshAfter); limit.Before(got.Before) {
		got.Before = limit
	}
	var all []trace.StoredObject
	for o, err := range k.Store.Objects(ctx) {
		if err != nil {
			return apitypes.Collection{}, fmt.Errorf("look for unused objects: %w", err)
		}
		all = append(all, o)
	}
	if err := k.claimStore(ctx, r); err != nil { // after the listing, so that a fleet with objects in it has its mark
		return apitypes.Collection{}, err
	}
	view := k.Registry.View() // after the listing
	sortObjects(&got, all, view)
	if r.DryRun {
		return got, nil
	}
	if why := k.brake(got, view, r, now); why != "" {
		return got, &refusal.Error{Why: why}
	}
	return got, k.sweepOut(ctx, &got)
}

// sortObjects says of each object whether it stays.
func sortObjects(got *apitypes.Collection, all []trace.StoredObject, v registry.View) {
	got.Index = v.AppliedIndex
	refers := Referred(v)
	for _, o := range all {
		got.Objects, got.Size = got.Objects+1, got.Size+o.Size
		switch {
		case o.Digest != "" && refers[o.Digest]:
			got.Referred++
		case o.Modified.IsZero(), !o.Modified.Before(got.Before): // some stores do not tell when an upload began
			got.Young++
		default:
			if got.Found++; len(got.Garbage) < MostGarbage {
				got.Garbage = append(got.Garbage, o)
			}
		}
	}
}

// brake says why nothing is removed although there is garbage: this registry may
// not be the one that the store belongs to.
func (k *Keeper) brake(got apitypes.Collection, v registry.View, r CollectRequest, now time.Time) string {
	const few = 32
	switch age, restored := k.restores.restoredFor(v, now); {
	case r.Force || got.Found == 0:
		return ""
	case v.Empty() && v.Removed == 0:
		return "the fleet's database is empty, so every object in the trace store looks unused; " +
			"restore its backup first"
	case restored && age < r.Keep:
		const form = "the fleet's database was restored from a backup, " +
			"so objects that it does not list are kept for another %s"
		return fmt.Sprintf(form, (r.Keep - age).Round(time.Minute))
	case got.Found > few && got.Found > got.Referred:
		const form = "%d of %d objects would be deleted, more than this fleet uses (%d): " +
			"does another fleet share the trace store? check with --dry-run, and use --force if not"
		return fmt.Sprintf(form, got.Found, got.Objects, got.Referred)
	}
	return ""
}

// sweepOut removes the garbage that got lists.
func (k *Keeper) sweepOut(ctx context.Context, got *apitypes.Collection) error {
	for _, o := range got.Garbage {
		err := k.Store.Remove(ctx, o)
		switch {
		case errors.Is(err, trace.ErrChanged):
			got.Changed++
			continue
		case err != nil:
			return fmt.Errorf("remove garbage: %w", err)
		}
		got.Removed, got.Freed = got.Removed+1, got.Freed+o.Size
		k.metrics.removedObjects.WithLabelValues(string(o.Kind)).Inc()
		k.metrics.removedBytes.Add(float64(o.Size))
		k.Log.Debug("garbage removed", "kind", o.Kind, "key", o.Key, "modified", o.Modified)
	}
	return nil
}

// Referred returns the digests of all objects that the registry names: traces of
// every run, settled or not, and whatever predictions, lessons and programs were
// made from. Evidence has no name there and lives by its age alone.
func Referred(v registry.View) map[proto.Digest]bool {
	out := make(map[proto.Digest]bool)
	for _, rec := range v.Records.All() {
		for _, measurement := range append(slices.Clip(rec.Earlier), rec) {
			for _, d := range objectsOf(measurement) {
				out[d] = true
			}
			for _, late := range measurement.LateRuns {
				if late.Trace != nil {
					out[late.Trace.Digest] = true
				}
			}
		}
	}
	for _, p := range v.Programs {
		out[p.Digest] = true
		for _, d := range slices.Concat(p.Inputs, p.Earlier) {
			out[d] = true
		}
	}
	return out
}

// objectsOf returns the digests of a record's traces, and of what it was predicted from. Some may be empty.
func objectsOf(rec *registry.Record) (digests []proto.Digest) {
	for i := range rec.Runs {
		if t := rec.Runs[i].Trace; t != nil {
			digests = append(digests, t.Digest)
		}
	}
	if p := rec.Prediction; p != nil {
		digests = append(digests, p.Trace, p.Program)
		if l := p.Lesson; l != nil {
			digests = append(digests, l.Trace, l.Program)
		}
	}
	return digests
}
