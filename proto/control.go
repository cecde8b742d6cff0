package proto

import (
	"slices"
	"time"
)

// Control is what a coordinator says to the agents of a pool. It is heard by
// those that listen at that moment and kept by nobody: whoever says it looks at
// what the agents announce and says it again.
type Control struct {
	// Stop are tasks that were not open any more at log position Seen. A run of
	// one of them that was issued up to there teaches nothing, and is ended. A
	// task that was issued later, under the same id after a restored backup, is
	// another one.
	Stop []TaskID `json:"stop,omitempty"`
	Seen Fence    `json:"seen,omitempty"`
	// Drain are agents that are to take no more work and end; what they run may
	// go on for DrainSeconds, 0 for as long as an agent thinks right.
	Drain        []AgentID `json:"drain,omitempty"`
	DrainSeconds int       `json:"drain_seconds,omitempty"`
	// Runs are tasks for particular GPUs. They do not go through the work queue.
	Runs []DirectRun `json:"runs,omitempty"`
	// SetAside are agents that must take nothing from the work queue for SetAsideFor, because their
	// results would not hold for the other GPUs of their model. They still run the tasks of Runs.
	SetAside []SetAside `json:"set_aside,omitempty"`
	// Jobs are jobs whose files the agents are to watch from now on, and ForgetJobs those that they need not.
	Jobs       []JobWatch `json:"jobs,omitempty"`
	ForgetJobs []JobID    `json:"forget_jobs,omitempty"`
	// Look, unless it is 0, asks the agents to look at these files at once, and to announce this number then.
	Look int64 `json:"look,omitempty"`
	// Fork is a comparison that an agent of the pool has reported. It is said only once, since it only saves a run.
	Fork *ForkComparison `json:"fork,omitempty"`
}

// DirectRun asks each of some agents to run a task once, before any task from the work queue.
// The coordinator repeats it until the results have arrived.
type DirectRun struct {
	Task   Task      `json:"task"`
	Agents []AgentID `json:"agents"`
}

// SetAside tells one agent to leave the work queue to the others.
type SetAside struct {
	Agent AgentID `json:"agent"`
	// Reason is what the agent announces while it waits.
	Reason string `json:"reason"`
	// OwnTorch allows the agent to go on with cells that name its version of torch.
	OwnTorch bool `json:"own_torch,omitempty"`
}

// SetAsideFor is how long a SetAside holds unless it is repeated. It outlasts an election and several audits.
const SetAsideFor = 30 * time.Second

// Stops reports whether a run of t is to end.
func (c Control) Stops(t Task) bool { return t.Fence <= c.Seen && slices.Contains(c.Stop, t.ID) }

// Drains reports whether the agent is to take no more work and end.
func (c Control) Drains(id AgentID) bool { return slices.Contains(c.Drain, id) }
