package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// proberDeps returns the dependencies of an agent that a prober provides. cfg is the prober's.
func proberDeps(prober *child.Prober, cfg child.Config) agent.Deps {
	checked := modeCheckedProber{Prober: prober, onlyWhenIdle: cfg.Shared}
	checked.card, _ = cfg.Meter.(*gpu.Card)
	deps := agent.Deps{Prober: checked, Baseline: prober, HearComparison: prober.HearComparison}
	deps.ListCommands = prober.ListCommands
	if cfg.Shared {
		deps.Neighbours = checked
	}
	return deps
}

// modeCheckedProber is a prober that does only what its card's compute mode allows.
type modeCheckedProber struct {
	*child.Prober
	card         *gpu.Card // nil for a simulated or virtual card
	onlyWhenIdle bool
}

// Describe fails if the agent must not use the card. Where only one process may, it offers no device
// quota, because the process that fills the card would leave no context for the run.
func (p modeCheckedProber) Describe(ctx context.Context) (probe.Description, error) {
	description, err := p.Prober.Describe(ctx)
	if err != nil {
		return description, err
	}
	severalProcesses, err := p.checkMode()
	if !severalProcesses {
		isDevice := func(kind proto.QuotaKind) bool { return kind == proto.QuotaDevice }
		description.QuotaKinds = slices.DeleteFunc(description.QuotaKinds, isDevice)
	}
	return description, err
}

// Others fails once the agent must not use the card, which ends its run.
func (p modeCheckedProber) Others() (probe.Others, error) {
	others, err := p.Prober.Others()
	if err != nil {
		return others, err
	}
	_, err = p.checkMode()
	return others, err
}

// checkMode reports whether the card is known to allow several processes. It fails if the agent must not use it.
func (p modeCheckedProber) checkMode() (severalProcesses bool, err error) {
	if p.card == nil {
		return true, nil
	}
	mode, err := p.card.ComputeMode()
	switch {
	case err != nil && p.onlyWhenIdle:
		return false, err
	case err != nil:
		return false, nil
	case mode == gpu.ModeProhibited:
		return false, errors.New("the GPU's compute mode is PROHIBITED, so nothing can run on it: " + setDefaultMode)
	case mode != gpu.ModeDefault && p.onlyWhenIdle:
		// A job that gets no context never shows on the card, so the agent would not give way to it.
		return false, fmt.Errorf("in compute mode %s, jobs cannot start beside an agent with --only-when-idle: %s",
			mode, setDefaultMode)
	}
	return mode == gpu.ModeDefault, nil
}

const setDefaultMode = "set it to DEFAULT with nvidia-smi -c"
