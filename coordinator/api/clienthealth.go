package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// HealthTimeout is how long to wait for Client.Health when parts of the fleet do not answer.
const HealthTimeout = protocol.PeerHealthTimeout + 2*time.Second

// Finding is one thing that is wrong with the fleet.
type Finding = health.Finding

// Health is what the coordinators find wrong with the fleet.
type Health struct {
	Findings []Finding `json:"findings" doc:"what is wrong, failures first; empty for a healthy fleet"`
	Notes    []string  `json:"notes,omitempty" doc:"what could not be checked"`
	// The rest is left out of the answer to another coordinator.
	UnderWay   []string  `json:"under_way,omitempty" doc:"the running spot checks, and sweeps of changed jobs"`
	Jobs       []string  `json:"jobs,omitempty" doc:"which hosts run which version of a job, and its last spot check"`
	LastBackup time.Time `json:"last_backup,omitzero" doc:"when the newest backup was taken; absent if none is known"`
	Empty      bool      `json:"empty,omitempty" doc:"the fleet has no sweep and no formula: it is new, or has lost its data"`
}

// Findings returns what is wrong with the coordinators themselves.
func (c ClusterStatus) Findings() (found []Finding) {
	if c.Leader == "" && len(c.Members) == 0 {
		message := "coordinator " + c.Asked + " has not joined a cluster, and knows no leader"
		advice := "start the other coordinators, then run fleetctl cluster join " + c.Asked + " --config FILE"
		return []Finding{health.New(health.NoLeader, "", message, advice)}
	}
	if c.Leader == "" {
		found = append(found,
			health.New(health.NoLeader, "", "the cluster has no leader, so sweeps are paused",
				"start the coordinators that are unreachable"))
	}
	if c.Alarm {
		found = append(found,
			health.New(health.RegistryDiffers, "", "coordinators have different states at the same raft index",
				"stop the one that cluster status marks as differing, move its data_dir away, and restart it"))
	}
	for _, m := range c.Members {
		if m.Role == "" {
			down := health.New(health.CoordinatorDown, m.ID, "coordinator "+m.ID+" is unreachable", "restart it")
			found = append(found, down.Because(cmp.Or(m.Why, "no answer")))
		}
		if c.IsCutOff(m) {
			message := "coordinator " + m.ID + " is running, but does not hear from the leader, " + c.Leader
			found = append(found, health.New(health.CoordinatorCutOff, m.ID, message, "check the network between them"))
		}
		if m.Role != "" && !m.Voter {
			message := "coordinator " + m.ID + " does not vote yet, so it cannot make up for one that fails"
			advice := "keep the others running; it gets its vote soon after it has caught up"
			found = append(found, health.New(health.CoordinatorBehind, m.ID, message, advice))
		}
		if m.Trouble != "" {
			troubled := health.New(health.CoordinatorDisk, m.ID, "coordinator "+m.ID+" needs help", "")
			found = append(found, troubled.Quoting(m.Trouble))
		}
	}
	return found
}

// Health asks what is wrong with the fleet.
func (c *Client) Health(ctx context.Context) (Health, error) {
	return ask[Health](ctx, c, http.MethodGet, protocol.HealthPath, nil)
}

// Status is one coordinator's answer about itself and the cluster.
type Status struct {
	ID string `json:"id"`
	Position
	Leader      string    `json:"leader"`
	Version     string    `json:"version"`
	AppliedTime time.Time `json:"applied_time"`
	// Hash is of the whole state, Content of what a backup holds; empty where they
	// were not asked for.
	Hash    string            `json:"state_hash"`
	Content string            `json:"content_hash"`
	Members []registry.Member `json:"members"`
	// Troubles are the parts of the fleet that this coordinator cannot use; only a
	// leader has any.
	Troubles []apitypes.Trouble `json:"troubles,omitempty" doc:"unavailable services that are blocking sweeps; reported only by the leader"`
	// Backlogs are only a leader's too.
	Backlogs map[proto.MatrixID]proto.Backlog `json:"backlogs,omitempty" doc:"what each sweep waits for the leader to do"`
	// Panics stay when the coordinator no longer leads.
	Panics []recovery.Panic `json:"panics,omitempty" doc:"the background tasks that have panicked since it started"`
	// QueueWarnings are those of `fleetctl config check`; empty where they were not asked for.
	QueueWarnings []string `json:"queue_warnings,omitempty" doc:"with queue=true: the NATS servers that are down or too old, and what makes the queue depend on one server"`
}

// QueueWarnings asks the answering coordinator which NATS servers are down or too old.
func (c *Client) QueueWarnings(ctx context.Context) ([]string, error) {
	status, err := ask[Status](ctx, c, http.MethodGet, "/v1/status?queue=true&hashes=false", nil)
	return status.QueueWarnings, err
}
