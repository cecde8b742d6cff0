package upkeep

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/refusal"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// auditsBetweenMarks is how often the leader looks at the marks while nothing changes: by default once a minute.
	auditsBetweenMarks = 12
	// markPause keeps a busy registry from waking the leader for each of its changes.
	markPause = 100 * time.Millisecond
)

// identity is what decides a fleet's mark. One without cells leaves none, since it may be about to be restored.
type identity struct {
	id       string
	hasCells bool
}

func identityOf(v registry.View) identity { return identity{v.StoreMark(), v.Records.Len() > 0} }

// KeepMarked gives the fleet an id, keeps its mark in the trace store, and looks for those of others, until ctx
// ends.
func (k *Keeper) KeepMarked(ctx context.Context) error {
	store := k.Store
	if store == nil {
		return nil
	}
	defer k.otherFleets.Store(nil)
	began := time.Now()
	var marked identity
	var due time.Time
	for ctx.Err() == nil {
		view := k.Registry.View()
		// A new cluster first has to learn who its members are.
		if len(view.Sweeps) > 0 || time.Since(began) > k.cfg.AuditEvery {
			k.nameFleet(ctx, view)
		}
		if now := identityOf(view); now.isNews(marked) || time.Now().After(due) {
			if err := k.markStore(ctx, store, view, marked); err != nil {
				k.Log.Debug("cannot mark the trace store, will retry", "error", err) // its health has its own alert
				pause(ctx, k.cfg.AuditEvery, nil)
				continue
			}
			if now.id != "" {
				marked = now
			}
			due = time.Now().Add(auditsBetweenMarks * k.cfg.AuditEvery)
		}
		pause(ctx, k.cfg.AuditEvery, k.Registry.Changed(view.AppliedIndex))
		pause(ctx, min(markPause, k.cfg.AuditEvery), nil)
	}
	return nil
}

func (i identity) isNews(last identity) bool { return i.id != "" && i != last }

func (k *Keeper) nameFleet(ctx context.Context, view registry.View) {
	if view.FleetID != "" || len(view.Members) == 0 {
		return
	}
	name := &registry.NameFleet{ID: view.SuggestFleetID(rand.Text())}
	if _, err := k.Registry.Propose(ctx, registry.Command{NameFleet: name}); err != nil {
		k.Log.Debug("cannot give the fleet an id, will retry", "error", err)
	}
}

// markStore leaves the fleet's mark. If a restore has replaced the fleet that was there before, its mark goes.
func (k *Keeper) markStore(ctx context.Context, store Store, view registry.View, before identity) error {
	now := identityOf(view)
	if now.id != "" && before.hasCells && before.id != now.id {
		if err := store.Unmark(ctx, before.id); err != nil {
			return err
		}
	}
	fleets, err := store.Fleets(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(fleets, now.id) || now.id == "" || !now.hasCells {
		k.noteOtherFleets(fleets, now.id)
		return nil
	}
	// A restored fleet takes over from the one that made its backup. If that one still runs, it writes its mark again,
	// long before a restored fleet deletes anything.
	for _, mark := range lists.Keep(fleets, view.IsEarlierMark) {
		if err := store.Unmark(ctx, mark); err != nil {
			return err
		}
	}
	k.noteOtherFleets(slices.DeleteFunc(fleets, view.IsEarlierMark), now.id)
	return store.Mark(ctx, now.id)
}

func (k *Keeper) noteOtherFleets(fleets []string, own string) {
	others := slices.DeleteFunc(slices.Clone(fleets), func(id string) bool { return id == own })
	k.otherFleets.Store(&others)
}

// OtherFleets returns the other fleets whose marks the leader has last found in its trace store. A follower has none.
func (k *Keeper) OtherFleets() []string {
	if others := k.otherFleets.Load(); others != nil {
		return *others
	}
	return nil
}

// claimStore refuses a collection in a store that another fleet has marked, since all its objects would look unused.
func (k *Keeper) claimStore(ctx context.Context, r CollectRequest) error {
	store := k.Store
	fleets, err := store.Fleets(ctx)
	if err != nil {
		return err
	}
	own := k.Registry.View().StoreMark()
	gone := strings.FieldsFunc(r.ForgetFleet, func(r rune) bool { return r == ',' })
	for _, id := range gone {
		if id == own || !slices.Contains(fleets, id) {
			return &refusal.Error{Why: fmt.Sprintf("no other fleet with the id %.40q has marked the trace store", id)}
		}
	}
	k.noteOtherFleets(fleets, own)
	others := slices.DeleteFunc(fleets, func(id string) bool { return id == own || slices.Contains(gone, id) })
	if len(others) > 0 {
		const form = "the trace store is also used by the fleet %s, whose recordings would be deleted: " +
			"give each fleet a store of its own, or restore this one's backup if it has lost its data. " +
			"If that fleet no longer uses this store, add --forget-fleet %s"
		return &refusal.Error{Why: fmt.Sprintf(form, strings.Join(others, " and "), strings.Join(others, ","))}
	}
	if r.DryRun {
		return nil
	}
	for _, id := range gone {
		if err := store.Unmark(ctx, id); err != nil {
			return err
		}
	}
	k.otherFleets.Store(nil)
	return nil
}
