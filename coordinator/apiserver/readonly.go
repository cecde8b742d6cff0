package apiserver

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ReadOnly stands in for the fleet where an API answers from a fixed state. It refuses every change, and has no
// leader, no agents and no work. It is a Sweeps and an Agents, and with a method View it is a Registry.
type ReadOnly struct{}

var errNoFleet = errors.New("this needs a fleet: set its address with --server or OOMFLEET_SERVER")

func (ReadOnly) Submit(context.Context, coordinator.SubmitRequest) (coordinator.SubmitReply, error) {
	return coordinator.SubmitReply{}, errNoFleet
}

func (ReadOnly) Repeat(context.Context, coordinator.RepeatRequest) (coordinator.SubmitReply, error) {
	return coordinator.SubmitReply{}, errNoFleet
}

func (ReadOnly) Cancel(context.Context, proto.MatrixID) (int, error) { return 0, errNoFleet }

func (ReadOnly) Retract(context.Context, coordinator.RetractRequest) (coordinator.Retraction, error) {
	return coordinator.Retraction{}, errNoFleet
}

func (ReadOnly) Dismiss(context.Context, proto.MatrixID, string) (bool, error) {
	return false, errNoFleet
}

func (ReadOnly) Acknowledge(context.Context, proto.MatrixID, string, []proto.Severity) error {
	return errNoFleet
}

func (ReadOnly) TakeJobReport(jobreport.Report, string) {}

func (ReadOnly) Drain(context.Context, proto.AgentID, time.Duration) (proto.AgentInfo, error) {
	return proto.AgentInfo{}, errNoFleet
}

func (ReadOnly) CheckGPUs(context.Context, []proto.AgentID) error { return errNoFleet }

func (ReadOnly) Forget(context.Context, []proto.AgentID) ([]proto.AgentID, error) {
	return nil, errNoFleet
}

func (ReadOnly) PreviewForget(context.Context, []proto.AgentID) (coordinator.Preview, error) {
	return coordinator.Preview{}, errNoFleet
}

func (ReadOnly) Collect(context.Context, coordinator.CollectRequest) (coordinator.Collection, error) {
	return coordinator.Collection{}, errNoFleet
}

func (ReadOnly) Heal(context.Context, bool) (coordinator.Healing, error) {
	return coordinator.Healing{}, errNoFleet
}

func (ReadOnly) HealInNewStore(context.Context, bool) (coordinator.Healing, error) {
	return coordinator.Healing{}, errNoFleet
}

func (ReadOnly) Troubles() []coordinator.Trouble { return nil }

func (ReadOnly) Panics() []recovery.Panic { return nil }

func (ReadOnly) MissingTraces() int { return 0 }

func (ReadOnly) OtherFleets() []string { return nil }

func (ReadOnly) HasWrongClock(proto.AgentID) bool { return false }

func (ReadOnly) Backlogs() map[proto.MatrixID]proto.Backlog { return nil }

func (ReadOnly) CountOpenRolloutsWith(rollout.CountOpen) {}

func (ReadOnly) Programs() *predict.Programs { return &predict.Programs{} }

func (ReadOnly) BeginQuestion() (done func()) { return func() {} }

func (ReadOnly) LeaderID() string { return "" }

func (ReadOnly) Changed(uint64) <-chan struct{} { return nil }

func (ReadOnly) Consistent(context.Context) error { return nil }

func (ReadOnly) Standing() (age time.Duration, ready bool) { return 0, true }

func (ReadOnly) CanAnswer() bool { return true }

func (ReadOnly) Hashes(_ context.Context, v registry.View) (hash, content string) { return v.Hashes() }

func (ReadOnly) Propose(context.Context, registry.Command) (registry.Reply, error) {
	return registry.Reply{}, errNoFleet
}

func (ReadOnly) Restore(context.Context, io.Reader, bool) (registry.Restored, error) {
	return registry.Restored{}, errNoFleet
}

func (ReadOnly) Agents(context.Context) ([]proto.AgentInfo, error) { return nil, nil }

func (ReadOnly) SignedOff() []proto.AgentInfo { return nil }

func (ReadOnly) Warnings(context.Context) []string { return nil }
