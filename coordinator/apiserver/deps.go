package apiserver

import (
	"context"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/healthcheck"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Sweeps is the coordinator behind the API. Only a leader changes anything; see coordinator.Coordinator for how each
// method fails.
type Sweeps interface {
	Submit(ctx context.Context, r coordinator.SubmitRequest) (coordinator.SubmitReply, error)
	Repeat(ctx context.Context, r coordinator.RepeatRequest) (coordinator.SubmitReply, error)
	Cancel(ctx context.Context, id proto.MatrixID) (closed int, err error)
	Retract(ctx context.Context, r coordinator.RetractRequest) (coordinator.Retraction, error)
	Dismiss(ctx context.Context, id proto.MatrixID, by string) (isDismissed bool, err error)
	Acknowledge(ctx context.Context, id proto.MatrixID, by string, seen []proto.Severity) error
	TakeJobReport(report jobreport.Report, token string)

	Drain(ctx context.Context, id proto.AgentID, within time.Duration) (proto.AgentInfo, error)
	CheckGPUs(ctx context.Context, ids []proto.AgentID) error
	Forget(ctx context.Context, ids []proto.AgentID) ([]proto.AgentID, error)
	PreviewForget(ctx context.Context, ids []proto.AgentID) (coordinator.Preview, error)

	Collect(ctx context.Context, r coordinator.CollectRequest) (coordinator.Collection, error)
	Heal(ctx context.Context, dryRun bool) (coordinator.Healing, error)
	HealInNewStore(ctx context.Context, dryRun bool) (coordinator.Healing, error)

	healthcheck.Work
	Backlogs() map[proto.MatrixID]proto.Backlog
	CountOpenRolloutsWith(count rollout.CountOpen)
	Programs() *predict.Programs
	BeginQuestion() (done func())
}

// Registry is this node's view of the replicated state.
type Registry interface {
	View() registry.View
	// LeaderID is the leader's id, empty while none is known.
	LeaderID() string
	// Changed returns a channel that is closed once the applied index of View
	// is above after.
	Changed(after uint64) <-chan struct{}
	// Consistent returns once View holds everything that was acknowledged
	// before; only the leader can, and it fails with registry.ErrNotLeader or
	// what else keeps it from a majority.
	Consistent(ctx context.Context) error
	// Standing is how old View may be, and whether this node has applied what
	// it had to when it began to lead or to follow.
	Standing() (age time.Duration, ready bool)
	// CanAnswer is false while View holds an earlier state than the node had served before its start. Once true, it
	// stays so.
	CanAnswer() bool
	// Hashes are View.Hashes, which take seconds for a large state. They are empty when ctx ends first.
	Hashes(ctx context.Context, v registry.View) (hash, content string)
	// Propose commits a command; see coordinator.Registry.
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	// Restore replaces everything by a backup; see raftnode.Node.
	Restore(ctx context.Context, from io.Reader, force bool) (registry.Restored, error)
}

// Imports takes coefficients that were made elsewhere; only the leader's can.
type Imports interface {
	Import(ctx context.Context, models []proto.Coefficients) (coordinator.ImportReply, error)
}

// Traces reads the trace store; see trace.Store for how it fails.
type Traces interface {
	Open(ctx context.Context, digest proto.Digest) (io.ReadCloser, proto.Bytes, error)
	Describe(ctx context.Context, digest proto.Digest) (proto.TraceRef, trace.Meta, error)
	GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error)
	GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error)
}

// Agents is the part of the queue that the API uses; see queue.Queue.
type Agents interface {
	Agents(ctx context.Context) ([]proto.AgentInfo, error)
	SignedOff() []proto.AgentInfo
	Warnings(ctx context.Context) []string
}
