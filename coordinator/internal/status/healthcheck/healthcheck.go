// Package healthcheck looks for what is wrong with a fleet's work, as one coordinator sees it: in the registry, in
// the list of agents, and in what the leader has run into. Package health words and merges the findings, and package
// api serves them.
//
// To add a finding, write a function of the facts that it needs, and call it from one of Coordinator.Checks.
package healthcheck

import (
	"context"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Coordinator is what the checks can ask of the coordinator that runs them.
type Coordinator struct {
	ID     string
	Limits health.Limits
	// Leads reports whether it believes that it is the leader.
	Leads func() bool
	// View returns the registry. It is false while the coordinator is so far behind that it would report old faults.
	View func() (registry.View, bool)
	// OnlineAgents fails while NATS does not answer.
	OnlineAgents func(context.Context) ([]proto.AgentInfo, error)
	// KnownAgents lists every GPU of the inventory with its verdict, online or not.
	KnownAgents func(context.Context) []proto.AgentInfo
	// CatchUp says which sweeps are out of date or miss a GPU.
	CatchUp func(context.Context, registry.View) *standing.Plan
	Work    Work
}

// Work is what a coordinator has run into; see coordinator.Coordinator.
type Work interface {
	Troubles() []coordinator.Trouble
	Panics() []recovery.Panic
	MissingTraces() int
	OtherFleets() []string
	HasWrongClock(id proto.AgentID) bool
}

// Checks returns the checks, for a health.Monitor.
func (c Coordinator) Checks() []health.Check {
	return []health.Check{c.checkTroubles, c.checkPanics, c.checkWork, c.checkBackup}
}
