package coordinator

import (
	"context"

	"github.com/oomfleet/oomfleet/coordinator/upkeep"
)

// Package upkeep explains these types, and the methods below.
type (
	Garbage        = upkeep.Store
	Retention      = upkeep.Retention
	CollectRequest = upkeep.CollectRequest
)

// Collect removes the objects of the trace store that nothing refers to.
func (c *Coordinator) Collect(ctx context.Context, r CollectRequest) (Collection, error) {
	return c.upkeep.Collect(ctx, r)
}

// Heal has what the trace store has lost recorded again.
func (c *Coordinator) Heal(ctx context.Context, dryRun bool) (Healing, error) {
	return c.upkeep.Heal(ctx, dryRun)
}

// HealInNewStore is Heal for a store whose folder may be lost for good.
func (c *Coordinator) HealInNewStore(ctx context.Context, dryRun bool) (Healing, error) {
	return c.upkeep.HealInNewStore(ctx, dryRun)
}

// MissingTraces returns how many needed objects the trace store lacked at the leader's last look.
func (c *Coordinator) MissingTraces() int { return c.upkeep.MissingTraces() }

// OtherFleets returns the other fleets whose marks the leader has last found in its trace store.
func (c *Coordinator) OtherFleets() []string { return c.upkeep.OtherFleets() }
