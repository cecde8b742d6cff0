package proto

import "time"

// WaitReason is why a sweep makes no progress: a closed set.
type WaitReason string

const (
	// WaitNoAgent: no agent of the cells' stack and origin is announced.
	WaitNoAgent WaitReason = "no_agent"
	// WaitNoWorkingAgent: there are some, and none takes work.
	WaitNoWorkingAgent WaitReason = "agents_take_no_work"
	// WaitAgentsUnknown: the queue, which knows the agents, does not answer.
	WaitAgentsUnknown WaitReason = "agents_unknown"
	// WaitNoLeader: no coordinator leads.
	WaitNoLeader WaitReason = "no_leader"
	// WaitRefused: the leader cannot use the queue or the trace store.
	WaitRefused WaitReason = "part_refuses"
	// WaitPanicked: a background task of the leader has panicked, so the sweep may lack results or never finish.
	WaitPanicked WaitReason = "task_panicked"
)

// Wait is one thing that a running sweep waits for, so that all or some of its
// cells stand still.
type Wait struct {
	Reason WaitReason `json:"reason"`
	// Cause is set if agents take no work, or the trace store fails the leader.
	Cause StopCause `json:"cause,omitempty" doc:"What stops the work: store, queue, other_jobs, set_aside or fault."`
	// Message is a sentence for people that stays the same as long as the wait
	// lasts, but for the number of cells; Detail is what a part of the fleet said
	// last, Advice what ends the wait where a person can.
	Message string `json:"message"`
	Detail  string `json:"detail,omitempty"`
	Advice  string `json:"advice,omitempty"`
	// GPU, Driver and Cells are set where cells of one stack wait for an agent.
	GPU    string `json:"gpu,omitempty"`
	Driver string `json:"driver,omitempty"`
	Cells  int    `json:"cells,omitempty"`
	// Since is when it began; zero where nobody knows.
	Since time.Time `json:"since,omitzero"`
}
