package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// gpuTerm keeps the inventory and checks the GPUs during one term of leadership. It belongs
// to the goroutine of the leader's loop, and what it remembers only saves work.
type gpuTerm struct {
	*Coordinator
	tracker  inventory.Tracker
	policies rollout.Policies
	checks   map[proto.AgentID]*checkProgress
	// advanced is the Inventory.Index for which the checks' next runs were last sent.
	advanced uint64
}

func (c *Coordinator) newGPUTerm() *gpuTerm {
	return &gpuTerm{Coordinator: c, tracker: inventory.Tracker{ForgetAfter: c.cfg.ForgetOfflineAfter}}
}

// audit brings the inventory up to date, starts the checks that are due, and keeps odd GPUs out of the results.
func (t *gpuTerm) audit(ctx context.Context, online []proto.AgentInfo) error {
	// This comes first: inventory.List looks for GPUs in the runs only until the inventory is first written.
	err := t.noteAgents(ctx, online)
	if errors.Is(err, registry.ErrTooLarge) { // sweeps must go on
		t.log.Error("cannot store the inventory: too many GPUs have changed at once", "error", err)
		return nil
	}
	if err == nil {
		err = t.noteMissedGrowth(ctx)
	}
	if err == nil {
		err = t.advanceChecks(ctx, online, true)
	}
	if err == nil {
		err = t.judgeGPUs(ctx, online)
	}
	return err
}

func (t *gpuTerm) noteAgents(ctx context.Context, online []proto.AgentInfo) error {
	update := t.tracker.Changes(t.registry.View(), online, t.queue.SignedOff(), t.now().UTC())
	if len(update.Seen) == 0 && len(update.Forget) == 0 {
		return nil
	}
	if err := t.updateInventory(ctx, update); err != nil {
		return err
	}
	for _, s := range update.Seen {
		if s.Missing {
			t.log.Warn("an agent vanished without signing off", "agent", s.ID, "host", s.Host)
		}
	}
	if len(update.Forget) > 0 {
		t.log.Info("offline GPUs were forgotten", "gpus", len(update.Forget), "first", update.Forget[0])
	}
	return nil
}

func (c *Coordinator) updateInventory(ctx context.Context, update registry.UpdateInventory) error {
	if _, err := c.request(ctx, registry.Command{UpdateInventory: &update}); err != nil {
		return fmt.Errorf("update the inventory: %w", err)
	}
	return nil
}

// judgeGPUs acts on the verdicts.
func (t *gpuTerm) judgeGPUs(ctx context.Context, online []proto.AgentInfo) error {
	view := t.registry.View()
	verdicts := inventory.Judge(view)
	// This comes first, since cells that run again lose their old results.
	if err := t.storeIncreases(ctx, verdicts.FindIncreases(view)); err != nil {
		return err
	}
	if err := t.noteStandings(ctx, verdicts); err != nil {
		return err
	}
	if err := t.isolateOddGPUs(ctx, view, verdicts, online); err != nil {
		return err
	}
	return t.startDueChecks(ctx, verdicts, online)
}

// noteStandings stores how the GPUs compare, so that they keep their verdicts while others go offline.
func (t *gpuTerm) noteStandings(ctx context.Context, verdicts inventory.Verdicts) error {
	standings := verdicts.NewStandings()
	if len(standings) == 0 {
		return nil
	}
	return t.updateInventory(ctx, registry.UpdateInventory{Standings: standings})
}

// isolateOddGPUs tells the GPUs that differ to run no cells, and has the cells that they ran measured again.
func (t *gpuTerm) isolateOddGPUs(ctx context.Context, view registry.View, verdicts inventory.Verdicts, online []proto.AgentInfo) error {
	aside := verdicts.SetAside(online)
	t.setAside.Store(&aside)
	orders := map[proto.Pool]proto.Control{}
	for _, a := range online {
		if order, ok := aside[a.ID]; ok {
			pool := a.Stack.Pool(a.Origin)
			orders[pool] = proto.Control{SetAside: append(orders[pool].SetAside, order)}
		}
	}
	t.tell(ctx, orders)
	spoiled := verdicts.Spoiled(view, online)
	if len(spoiled) == 0 {
		return nil
	}
	spoiled = spoiled[:min(len(spoiled), maxRetracted)] // the next audit takes the rest
	reply, err := t.registry.Propose(ctx, registry.Command{Retract: &registry.Retract{Seen: view.AppliedIndex, Rerun: spoiled, KeepResults: true}})
	if err != nil {
		return fmt.Errorf("measure the cells of odd GPUs again: %w", err)
	}
	t.log.Info("cells that ran on a GPU that differs are measured again", "cells", len(spoiled), "refused", reply.Refused)
	return nil
}

// tell sends messages to the agents of some pools. The next audit repeats what they do not hear.
func (c *Coordinator) tell(ctx context.Context, orders map[proto.Pool]proto.Control) {
	for _, pool := range slices.Sorted(maps.Keys(orders)) {
		if err := c.queue.Tell(ctx, pool, orders[pool]); err != nil {
			c.log.Warn("cannot reach the agents, will retry", "error", err)
			return
		}
	}
}

// isSetAside reports whether a result comes from a GPU that should not have run the cell.
// An agent takes one such task when it starts, before it has heard that it is set aside.
func (c *Coordinator) isSetAside(r proto.Result) bool {
	aside := c.setAside.Load()
	if aside == nil {
		return false
	}
	order, ok := (*aside)[r.Agent]
	record := c.registry.View().Records.Get(registry.Key{Origin: r.Origin, Cell: r.CellID})
	return ok && !(order.OwnTorch && record != nil && record.Cell.Torch != "")
}

// Forget removes offline GPUs from the inventory, so that their drivers no longer count for driver=all. It passes over
// ids that are not in it, and returns those that were. It fails with a RefusedError if one is online,
// with ErrAgentsUnknown, and as Registry.Propose does.
func (c *Coordinator) Forget(ctx context.Context, ids []proto.AgentID) ([]proto.AgentID, error) {
	online, err := c.onlineByID(ctx)
	if err != nil {
		return nil, err
	}
	view, known := c.registry.View(), []proto.AgentID{}
	unstored := inventory.SignOffs(view, c.queue.SignedOff())
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if _, ok := online[id]; ok {
			return nil, &RefusedError{Why: fmt.Sprintf("agent %s is online: stop it first, for example with fleetctl agents drain", id)}
		}
		if view.Inventory.GPUs[id] != nil || slices.ContainsFunc(unstored, func(s registry.Sighting) bool { return s.ID == id }) {
			known = append(known, id)
		}
	}
	if len(known) > 0 {
		err = c.updateInventory(ctx, registry.UpdateInventory{Seen: unstored, Forget: known})
	}
	return known, err
}

func (c *Coordinator) onlineByID(ctx context.Context) (map[proto.AgentID]proto.AgentInfo, error) {
	agents, err := c.queue.Agents(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAgentsUnknown, err)
	}
	return indexAgents(agents), nil
}

func indexAgents(agents []proto.AgentInfo) map[proto.AgentID]proto.AgentInfo {
	byID := make(map[proto.AgentID]proto.AgentInfo, len(agents))
	for _, a := range agents {
		byID[a.ID] = a
	}
	return byID
}

// knownAgents returns the agents that the last audit saw, and the GPUs that the inventory has beside them.
func (c *Coordinator) knownAgents() []proto.AgentInfo {
	return inventory.List(c.registry.View(), c.dispatch.Online(), c.queue.SignedOff(), c.now())
}

// HasWrongClock reports whether this node, as the leader, has found that an agent's clock differs from its own.
func (c *Coordinator) HasWrongClock(id proto.AgentID) bool { return c.dispatch.HasWrongClock(id) }
