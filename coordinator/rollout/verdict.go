package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Judge compares every sweep that has settled on one stack with that of the
// same cells on the one before (BaseInService), and keeps the verdict with the sweep. A
// sweep that only repeats cells is about the sweep that it was made for: that
// one is compared again. Acknowledgements of stacks that are gone lapse first.
func (t *Term) Judge(ctx context.Context) error {
	v := t.Registry.View() // with what this round has settled
	if err := t.lapseAcknowledgements(ctx, v); err != nil {
		return err
	}
	settled := slices.DeleteFunc(byIndex(v), func(s *registry.Sweep) bool {
		return s.Cancelled || t.bases.tally.Summary(v, s).State != registry.SweepSettled
	})
	if slices.Equal(settled, t.judged) {
		return nil
	}
	if t.Online != nil {
		t.bases.gpus = countMoves(v, t.Online())
	}
	for _, s := range settled {
		if s.Rollout != nil && s.Rollout.Verdict != nil || t.incomparable[s.ID] {
			continue
		}
		if err := t.compareSweep(ctx, v, s); err != nil {
			return err
		}
	}
	t.judged = settled
	return nil
}

// compareSweep makes and commits one sweep's verdict; none, and no error, when
// there is nothing to compare it with.
func (t *Term) compareSweep(ctx context.Context, v registry.View, s *registry.Sweep) error {
	about := s
	if cause := Trigger(s); cause != nil && cause.Kind == proto.TriggerRepeat {
		about = v.Sweeps[cause.Of]
	}
	if about == nil { // it was removed
		return nil
	}
	var doc diff.Document
	var ok bool
	compare := func(v registry.View) error {
		toReport := "matrix status " + string(about.ID) + " --json"
		return t.Panics.DoFor(onlySweep(s), recovery.Compare, toReport, func() (err error) {
			doc, ok, err = t.bases.difference(v, about)
			return err
		})
	}
	if err := compare(v); err != nil {
		t.incomparable[s.ID] = true
		t.Log.Warn("sweep cannot be compared with the one before", "sweep", about.ID, "error", err)
		return nil
	}
	if !ok {
		if _, newer := t.bases.choose(v, about); newer && t.once("older driver"+string(about.ID)) {
			t.Log.Info("sweep was not compared automatically, because all other sweeps on this GPU are of newer drivers that are not in use: compare with matrix diff", "sweep", about.ID)
		}
		return nil
	}
	verdict := doc.Short()
	if about == s && verdict.Verdict == proto.VerdictNeedMore {
		// Before the verdict: a sweep that has one is not looked at again.
		if err := t.repeatUndecided(ctx, v, about, doc); err != nil {
			return err
		}
		if now := t.Registry.View(); now.Restored == v.Restored && compare(now) == nil && ok { // results may have come in meanwhile
			verdict = doc.Short()
		}
	}
	for _, id := range slices.Compact([]proto.MatrixID{about.ID, s.ID}) {
		reply, err := t.Registry.Propose(ctx, registry.Command{SetVerdict: &registry.SetVerdict{ID: id, Verdict: verdict}})
		if err != nil {
			return fmt.Errorf("save the verdict on %s: %w", id, err)
		}
		if !reply.Accepted || id != about.ID {
			continue
		}
		t.metrics.comparisons.WithLabelValues(verdictLabel(verdict.Verdict)).Inc()
		t.Log.Info("sweep compared with the one before", "sweep", id, "base", verdict.Base, "from", verdict.From.Driver, "to", verdict.To.Driver,
			"verdict", verdict.Verdict, "summary", verdict.Summary, "same", verdict.Same, "changed", verdict.Changed, "need_more", verdict.NeedMore)
	}
	return nil
}

// repeatUndecided records the undecided cells of a comparison again where the
// standing order wants that, once, and only those that an agent is there for.
func (t *Term) repeatUndecided(ctx context.Context, v registry.View, s *registry.Sweep, doc diff.Document) error {
	policy := policyOf(v, s)
	cells, most := doc.RepeatCells()
	if policy == nil || policy.Repeats == 0 || len(cells) == 0 {
		return nil
	}
	agents, err := t.Agents.Agents(ctx)
	if err != nil {
		return fmt.Errorf("list the agents that repeat cells: %w", err)
	}
	served := countAgents(agents)
	cells = slices.DeleteFunc(cells, func(id proto.CellID) bool {
		rec := v.Records.Get(registry.Key{Origin: s.Origin, Cell: id})
		return rec == nil || served[proto.PoolOf(s.Origin, rec.Cell.GPU, rec.Cell.Driver)] == 0
	})
	if len(cells) == 0 {
		t.Log.Warn("inconclusive cells cannot be repeated: no agent with their GPU and driver is online", "sweep", s.ID)
		return nil
	}
	add, err := Repeat(v, s, cells, min(policy.Repeats, most))
	if err != nil {
		return fmt.Errorf("repeat the inconclusive cells of %s: %w", s.ID, err)
	}
	add.ID = s.ID + "-repeat"
	reply, err := t.Registry.Propose(ctx, registry.Command{AddSweep: add})
	if err != nil {
		return fmt.Errorf("repeat the inconclusive cells of %s: %w", s.ID, err)
	}
	t.Log.Info("inconclusive cells are recorded again", "sweep", add.ID, "of", s.ID, "cells", len(add.Cells), "repeats", add.Rollout.Trigger.Repeats, "refused", reply.Refused)
	return nil
}

// difference compares a sweep with one before it that has settled on the stack
// before its own (BaseInService); ok is false where there is none, or where the sweep itself is
// of several stacks. It is a function of the view alone. The error satisfies
// diff.ErrInput.
func (b *bases) difference(v registry.View, s *registry.Sweep) (doc diff.Document, ok bool, err error) {
	var before, after diff.Side
	base := s
	if t := Trigger(s); t != nil && t.Kind == proto.TriggerNewStack && t.Repeats > 0 {
		// Only earlier releases start such sweeps, which record the same cells again under a new torch.
		before.Torch, after.Torch = torchBefore(v, s, t.Stack.Torch), t.Stack.Torch
		ok = before.Torch != ""
	} else {
		best, _ := b.choose(v, s)
		base, before.GPU, before.Driver, ok = best.sweep, best.on.GPU, best.on.Driver, best.sweep != nil
	}
	if !ok {
		return doc, false, nil
	}
	var options diff.Options
	if p := policyOf(v, s); p != nil {
		options.Margin, options.Confidence = p.Margin, p.Confidence
	}
	before.Name, after.Name = string(base.ID), string(s.ID)
	v, _ = v.WithoutRunsOfNextVersions(base)
	before.Report, _ = v.Report(base.ID)
	after.Report, _ = v.Report(s.ID)
	doc, err = diff.Sweeps(before, after, options)
	return doc, err == nil, err
}

// torchBefore returns the torch that last recorded a sweep's cells before this one did; empty if there is none.
func torchBefore(v registry.View, s *registry.Sweep, torch string) (old string) {
	var newest uint64
	for _, id := range s.Cells {
		for _, run := range v.Records.Get(registry.Key{Origin: s.Origin, Cell: id}).Runs {
			if run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass && run.Stack.Torch != torch && run.Index < s.Index && run.Index > newest {
				old, newest = run.Stack.Torch, run.Index
			}
		}
	}
	return old
}

// policyOf is the standing order that a sweep belongs to; nil for none.
func policyOf(v registry.View, s *registry.Sweep) *proto.RolloutPolicy {
	if s.Remeasured || s.CatchUp != nil {
		if order := PolicyNamed(v, s.Origin, s.Name); order != nil {
			return order.Rollout.Policy
		}
	}
	if s.Rollout == nil {
		return nil
	}
	if t := s.Rollout.Trigger; t != nil {
		if of := v.Sweeps[t.Of]; of != nil && of != s && of.Rollout != nil {
			return of.Rollout.Policy
		}
		return nil
	}
	return s.Rollout.Policy
}

// Trigger is why a sweep was submitted by no person; nil where one did.
func Trigger(s *registry.Sweep) *proto.RolloutTrigger {
	if s.Rollout == nil {
		return nil
	}
	return s.Rollout.Trigger
}

// byIndex are the sweeps in the order of their submission. Those of spot checks and of reported sizes are compared
// with no other.
func byIndex(v registry.View) []*registry.Sweep {
	standsAlone := func(s *registry.Sweep) bool { return s.IsSpotCheck() || s.IsForReport() }
	sweeps := slices.DeleteFunc(slices.Collect(maps.Values(v.Sweeps)), standsAlone)
	slices.SortFunc(sweeps, func(a, b *registry.Sweep) int { return cmp.Compare(a.Index, b.Index) })
	return sweeps
}
