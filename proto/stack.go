package proto

import (
	"crypto/sha256"
	"encoding/hex"
)

// Stack is what decides, beside the cell itself, how much memory a run takes.
type Stack struct {
	GPU          string `json:"gpu"`
	Driver       string `json:"driver"`
	CUDA         string `json:"cuda,omitempty"`
	Torch        string `json:"torch,omitempty"`
	Transformers string `json:"transformers,omitempty"`
	Python       string `json:"python,omitempty"`
}

// Pool names the queue that an agent pulls from: one per origin, GPU model and
// driver. Axis values never appear raw in a subject (dots would make tokens),
// so a pool is 16 hexadecimal digits of a hash.
type Pool string

// PoolOf returns the pool for tasks of this origin, GPU model and driver.
func PoolOf(origin Origin, gpu, driver string) Pool {
	sum := sha256.Sum256([]byte(string(origin) + "\x00" + gpu + "\x00" + driver))
	return Pool(hex.EncodeToString(sum[:8]))
}

// Pool returns the pool that an agent with this stack serves.
func (s Stack) Pool(origin Origin) Pool { return PoolOf(origin, s.GPU, s.Driver) }

// Card is the one physical (or simulated) GPU that an agent owns.
type Card struct {
	UUID  string `json:"uuid"`
	Total Bytes  `json:"total_bytes"`
}

// Baseline is what a process finds on a card before its first tensor. It does not depend on the job, but changes with
// the firmware, the driver, the ECC mode and torch. An amount that is not known is 0.
type Baseline struct {
	// Context is the size of the CUDA context, as in Meters.Context.
	Context Bytes `json:"context_bytes,omitempty"`
	// Usable is the card's memory as torch reports it, as in Meters.DeviceTotal. Card.Total also counts the firmware's part.
	Usable Bytes `json:"usable_bytes,omitempty"`
}

// AgentID identifies an agent: derived from its card's UUID, in [a-z0-9-].
type AgentID string

// AgentInfo is what an agent announces of itself.
type AgentInfo struct {
	ID     AgentID `json:"id"`
	Origin Origin  `json:"origin"`
	Stack  Stack   `json:"stack"`
	Card   Card    `json:"card"`
	// Baseline was measured with this Stack and Card. It is zero until the agent has had the card to itself, and for
	// agents before 0.7.0.
	Baseline Baseline `json:"baseline,omitzero"`
	// Host is the machine's name; PID the agent's process.
	Host string `json:"host,omitempty"`
	PID  int    `json:"pid,omitempty"`
	// Version is the build of fleetctl that the agent runs.
	Version string `json:"version,omitempty"`
	// QuotaKinds are the kinds that this agent can enforce.
	QuotaKinds []QuotaKind `json:"quota_kinds"`
	// Commands are the texts of the commands that it may run, by name.
	Commands map[string]string `json:"commands,omitempty"`
	// CommandsRefused is the error in its configuration file, for as long as it keeps the commands from before.
	CommandsRefused string `json:"commands_refused,omitempty" doc:"Why it cannot use its changed configuration."`
	// TakesChecks is always set. No coordinator reads it, but the API's documents promise it.
	TakesChecks bool `json:"takes_checks,omitempty"`
	// WatchesJobs says that its runs have a Manifest, and that it answers Control.Jobs in Jobs.
	WatchesJobs bool               `json:"watches_jobs,omitempty" doc:"Whether the agent notices changes of the jobs' files."`
	Jobs        map[JobID]JobState `json:"jobs,omitempty" doc:"Which copy it has of each job, by the job's id."`
	// WatchRules is the constant of that name in the agent's build.
	WatchRules int `json:"watch_rules,omitempty" doc:"The number of the rules by which it chooses those files."`
	// FindsSteps says that its recordings of users' jobs have Evidence.Steps. Those of agents up to 0.14.0 do not.
	FindsSteps bool `json:"finds_steps,omitempty" doc:"Whether its recordings show which sizes a job's steps reach."`
	// Looked is the last Control.Look that Jobs answers.
	Looked int64 `json:"looked,omitempty" doc:"The last request to look at those files that it has answered."`
	// MeantToRun says that it is to be started again whenever it ends. That is not so once an operator has drained
	// it, if it has an idle timeout, and for agents before 0.12.0. An offline agent has it only if it signed off.
	MeantToRun bool `json:"meant_to_run,omitempty" doc:"False if it was drained, has an idle timeout, or vanished."`
	// State is what it does; Reason says why, Task what it runs.
	State  AgentState `json:"state"`
	Reason string     `json:"reason,omitempty"`
	Task   TaskID     `json:"task,omitempty"`
	// Cause is the code of Reason, and Failure says how the store or the queue has failed if that is the cause. Agents
	// before 0.12.0 announce neither.
	Cause   StopCause `json:"cause,omitempty" doc:"Why it takes no work: store, queue, other_jobs, set_aside or fault."`
	Failure Failure   `json:"failure,omitempty"`
	// SeenUnixMS is the agent's own clock at the announcement. It is shown
	// and compared for skew only; nothing is ordered by it.
	SeenUnixMS int64 `json:"seen_unix_ms,omitempty"`
	// Missing and Check are not announced: the coordinator adds them from its inventory. Missing marks an offline agent
	// that vanished without signing off. Check is nil for a GPU that is not in the inventory yet.
	Missing bool      `json:"missing,omitempty"`
	Check   *GPUCheck `json:"check,omitempty"`
}

// AgentState is what an agent is doing.
type AgentState string

const (
	AgentIdle        AgentState = "idle"
	AgentBusy        AgentState = "busy"
	AgentQuarantined AgentState = "quarantined"
	// AgentDraining: it finishes what it runs, takes no more, and ends.
	AgentDraining AgentState = "draining"
	// AgentWaiting means that it is healthy but takes no work for now, for example while another process uses its GPU.
	AgentWaiting AgentState = "waiting"
	// AgentOffline is never announced. It marks a GPU that the fleet remembers, and whose agent is not running.
	AgentOffline AgentState = "offline"
	// AgentUnknown is never announced either. It marks an agent that was online until NATS stopped answering.
	AgentUnknown AgentState = "unknown"
)
