// Package reviser stores a revision whenever a served formula changes. Package revision decides what is due; this one
// decides when to look, and commits what it finds.
//
// Start reading at Term.Store.
package reviser

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// revisionsAtOnce keeps a raft entry to a few hundred kilobytes.
	revisionsAtOnce = 128
	// A look at all formulas is followed by a rest of restFactor times its length, less freeLook: a
	// large fleet spends a tenth of its time on them at most, and a small one never waits.
	restFactor = 10
	freeLook   = 5 * time.Second
)

// Registry has the formulas and their revisions; see coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
}

// Deps are what a Term works with; all are required.
type Deps struct {
	Registry Registry
	Panics   *recovery.Catcher
	Now      func() time.Time
}

// Term belongs to the leader's loop, for one term of leadership. What it remembers only saves work.
type Term struct {
	Deps
	index quota.Index
	// fits are those that have been looked at, and whole is the view of the last look at all formulas.
	fits      map[registry.GroupKey]*registry.CoefficientSet
	whole     registry.View
	restUntil time.Time
	// records are those whose runs have been compared with the formulas.
	records registry.Records
	// enough has the fits that were not too low then, as long as nothing has changed for them.
	enough map[registry.GroupKey]*registry.CoefficientSet
}

// Begin begins a term.
func Begin(deps Deps) *Term { return &Term{Deps: deps} }

// Store looks at the formulas that have a new fit, or that a new run has exceeded.
// It looks at all when the GPUs have changed, and at an audit.
func (t *Term) Store(ctx context.Context, view registry.View, auditDue bool) error {
	began := t.Now()
	isAuditOfNews := auditDue && view.AppliedIndex != t.whole.AppliedIndex
	changed := view.Inventory.Index != t.whole.Inventory.Index || view.Removed != t.whole.Removed || isAuditOfNews
	all := changed && !began.Before(t.restUntil)
	exceeded := t.findExceeded(view)
	hasNews := all || len(exceeded) > 0 || !registry.Same(t.fits, view.Coefficients)
	if !hasNews {
		t.records = view.Records
		return nil
	}
	hasChanged := func(key registry.GroupKey) bool { return exceeded[key] || t.fits[key] != view.Coefficients[key] }
	jobs := lists.Keep(revision.Open(view, &t.index).Jobs(view.GroupKeys(), true), func(job []registry.GroupKey) bool {
		return all || slices.ContainsFunc(job, hasChanged)
	})
	stored, err := t.storeDue(ctx, view, jobs)
	for stage := 1; stage < revision.Stages && stored && err == nil; stage++ {
		stored, err = t.storeDue(ctx, t.Registry.View(), jobs)
	}
	if err != nil && recovery.Reason(err) == "" { // a panic has been logged, and must not hold up sweeps
		return fmt.Errorf("store revisions of formulas: %w", err)
	}
	t.records = view.Records
	if t.fits = view.Coefficients; all {
		t.whole, t.restUntil = view, t.Now().Add(restFactor*t.Now().Sub(began)-freeLook)
	}
	return nil
}

func (t *Term) storeDue(
	ctx context.Context, view registry.View, jobs [][]registry.GroupKey,
) (stored bool, err error) {
	var due []registry.Revision
	err = t.Panics.Do(recovery.Fit, "a backup (fleetctl cluster backup)", func() error {
		due = revision.Open(view, &t.index).Due(jobs)
		return nil
	})
	for batch := range slices.Chunk(due, revisionsAtOnce) {
		add := registry.AddRevisions{Seen: view.AppliedIndex, Revisions: batch, OneSeries: true}
		if _, err := t.Registry.Propose(ctx, registry.Command{AddRevisions: &add}); err != nil {
			return false, err
		}
	}
	return len(due) > 0, err
}
