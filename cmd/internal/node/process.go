// Package node assembles a coordinator or an agent from a fleet's configuration: raft,
// NATS, the trace store, TLS and metrics. It parses no flags. Start reading at
// Process.RunCoordinator and Process.RunAgent.
package node

import (
	"log/slog"

	"github.com/oomfleet/oomfleet/agent"
)

// Process is the process in which a coordinator or agent runs.
type Process struct {
	Version string
	Log     *slog.Logger
	Events  *slog.Logger // for the few lines that are written at every log level
	// IsTrial says that fleetctl dev has started it in a fleet without a real GPU.
	IsTrial bool

	siblings *agent.Siblings // nil unless it serves several cards
}
