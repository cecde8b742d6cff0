package registry

import (
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Inventory lists the GPUs that the fleet has seen and not forgotten.
type Inventory struct {
	GPUs map[proto.AgentID]*GPU
	// Index is the raft index of the last UpdateInventory, or 0.
	Index uint64
	// Forgot is when GPUs were last removed. One that was only seen before then is not added, or old news would undo the removal.
	Forgot time.Time
	// Increases are the changes after which jobs have needed more memory inside the allocator.
	Increases Increases
	// RunsCompared says that the runs which releases before 0.12.0 have stored were searched for increases too.
	RunsCompared bool
}

// Takes reports whether a sighting would be stored.
func (i Inventory) Takes(s Sighting) bool {
	return s.Online || i.GPUs[s.ID] != nil || s.Seen.After(i.Forgot)
}

// mergedWith adds what another inventory has seen later, so that restoring a backup makes no driver disappear.
// What either has forgotten stays forgotten, though the queue may still hold the last word of its agent.
func (i Inventory) mergedWith(other Inventory) Inventory {
	gpus := map[proto.AgentID]*GPU{}
	maps.Copy(gpus, i.GPUs)
	for id, gpu := range other.GPUs {
		switch known := gpus[id]; {
		case !i.Takes(gpu.Sighting):
		case known == nil:
			gpus[id] = &GPU{Sighting: gpu.Sighting}
		case gpu.Seen.After(known.Seen):
			gpus[id] = &GPU{gpu.Sighting, known.Check, known.Previous}
		}
	}
	i.GPUs = gpus
	if other.Forgot.After(i.Forgot) {
		i.Forgot = other.Forgot
	}
	for _, increase := range other.Increases {
		i.Increases = i.Increases.With(increase)
	}
	return i
}

// GPU is one card of the inventory. Heartbeats do not change it: it is written when its agent
// comes, goes or changes, and when it is checked.
type GPU struct {
	Sighting
	// Check is the newest check, or nil.
	Check *GPUCheck `json:"check,omitempty"`
	// Previous is the check before it. It is kept until a newer one is complete, so that checking a GPU again hides nothing.
	Previous *GPUCheck `json:"previous,omitempty"`
}

// Tolerance is by how much two readings of a GPU may differ and still agree. On one H200, a process's memory outside
// the allocator varies by up to 10 MiB with the other processes on the card. It is also a rollout's default margin.
const Tolerance = 16 * proto.MiB

// IsCurrent reports whether a check was made with the GPU's present software, memory and context. The check may be nil.
func (g *GPU) IsCurrent(c *GPUCheck) bool {
	if c == nil || c.Stack != g.Stack || c.Card != g.Card {
		return false
	}
	then, now := c.baselineContext(), g.Baseline.Context
	return c.IsRunning() || then == 0 || now == 0 || max(then-now, now-then) <= Tolerance
}

// Readings returns the current check that has ended and says the most about the GPU, or nil.
func (g *GPU) Readings() *GPUCheck {
	switch {
	case g.IsCurrent(g.Previous):
		return g.Previous
	case g.IsCurrent(g.Check) && !g.Check.IsRunning():
		return g.Check
	}
	return nil
}

// Sighting is what the leader has seen of a GPU.
type Sighting struct {
	ID     proto.AgentID `json:"id"`
	Origin proto.Origin  `json:"origin"`
	Host   string        `json:"host,omitempty"`
	Stack  proto.Stack   `json:"stack"`
	Card   proto.Card    `json:"card"`
	Online bool          `json:"online,omitempty"`
	// Baseline is the newest one that is known of the GPU. Stale says that its agent has not confirmed it since it
	// last started, or since the stack or card changed.
	Baseline proto.Baseline `json:"baseline,omitzero"`
	Stale    bool           `json:"stale,omitempty"`
	// Inherited says that the baseline's context was measured under an earlier driver or torch.
	Inherited bool `json:"inherited,omitempty"`
	// From is the stack that the GPU had before its driver or torch last changed, or zero.
	From proto.Stack `json:"from,omitzero"`
	// Differed is how it differed from the other GPUs under that stack, or in a check that a later change has outdated.
	Differed proto.GPUDifference `json:"differed,omitzero"`
	// Missing says that its agent went offline without signing off.
	Missing bool `json:"missing,omitempty"`
	// Stopped says that its agent signed off, but was meant to run: nobody had drained it.
	Stopped bool `json:"stopped,omitempty"`
	// Seen is when an offline GPU was last seen, and when an online one was written or backed up.
	Seen time.Time `json:"seen"`
	// Announced says that its agent had a baseline of its own when it was last heard. It loses that when it restarts.
	Announced bool `json:"announced,omitempty"`
	// FirstSeen is when the GPU joined the inventory. It is zero if that was before release 0.8.0.
	FirstSeen time.Time `json:"first_seen,omitzero"`
	// Standing is how the GPU last compared with the others. It is empty until the leader has first judged it.
	Standing Standing `json:"standing,omitempty"`
	// WasNormal says that its standing has been normal at some time since it last changed.
	WasNormal bool `json:"was_normal,omitempty"`
}

// Standing is the part of a GPU's verdict that is stored, so that it lasts while GPUs go offline and lose their votes.
type Standing string

// The standings of a GPU.
const (
	StandingNormal   Standing = "normal"
	StandingDiffers  Standing = "differs"
	StandingSetAside Standing = "set_aside"
	// StandingChanged means that the GPU's stack, card or baseline has changed since it was judged.
	StandingChanged Standing = "changed"
)

// GPUCheck is a few runs of certified cells on one GPU.
type GPUCheck struct {
	// Index is the raft index at which the check began, and the fence of its tasks.
	Index uint64 `json:"index"`
	// Stack and Card are what the GPU had then.
	Stack proto.Stack   `json:"stack"`
	Card  proto.Card    `json:"card"`
	Cells []CheckedCell `json:"cells,omitempty"`
	Runs  []CheckedRun  `json:"runs,omitempty"`
	// Ended is zero while the check is under way.
	Ended time.Time `json:"ended,omitzero"`
	// Problem says why the check could not be completed.
	Problem string `json:"problem,omitempty"`
}

// IsRunning reports whether the check is under way. It may be nil.
func (c *GPUCheck) IsRunning() bool { return c != nil && c.Ended.IsZero() }

// baselineContext returns the GPU's baseline context during a check, or 0. The check may be nil.
func (c *GPUCheck) baselineContext() proto.Bytes {
	if c == nil {
		return 0
	}
	for _, run := range slices.Backward(c.Runs) {
		if run.BaselineContext != 0 {
			return run.BaselineContext
		}
	}
	return 0
}

// CheckedCell is a certified cell, with the boundary that it had when a check began.
type CheckedCell struct {
	ID       proto.CellID `json:"id"`
	Cell     proto.Cell   `json:"cell"`
	Boundary proto.Bytes  `json:"boundary_bytes"`
	// Inexact says that its runs did not simply confirm the prediction, so its boundary may vary from run to run.
	Inexact bool `json:"inexact,omitempty"`
	// Noise is by how much its workload's tensors have varied from run to run.
	Noise proto.Bytes `json:"noise_bytes,omitempty"`
}

// CheckedRun is what one run showed. An amount that could not be read is 0.
type CheckedRun struct {
	Cell    proto.CellID  `json:"cell"`
	Quota   proto.Bytes   `json:"quota_bytes"`
	Outcome proto.Outcome `json:"outcome"`
	Why     string        `json:"why,omitempty"`
	Torch   string        `json:"torch,omitempty"`
	// Allocated is the allocator's peak, and Context what the process held beside the allocator.
	Allocated proto.Bytes `json:"peak_allocated_bytes,omitempty"`
	Context   proto.Bytes `json:"context_bytes,omitempty"`
	// BaselineContext is the part of Context that the GPU's baseline accounts for.
	BaselineContext proto.Bytes `json:"baseline_context_bytes,omitempty"`
	// Occupied is the card's memory that was in use before the run.
	Occupied proto.Bytes `json:"occupied_bytes,omitempty"`
}

// UpdateInventory changes the inventory. Its parts are applied in the order of the fields.
type UpdateInventory struct {
	Seen []Sighting `json:"seen,omitempty"`
	// Forget removes GPUs, with their checks.
	Forget []proto.AgentID `json:"forget,omitempty"`
	// Start begins checks. A GPU whose check is under way keeps that one.
	Start []StartCheck `json:"start,omitempty"`
	Runs  []AddRun     `json:"runs,omitempty"`
	End   []EndCheck   `json:"end,omitempty"`
	// Increases are added to the inventory's.
	Increases Increases `json:"increases,omitempty"`
	// RunsCompared sets that of the inventory.
	RunsCompared bool `json:"runs_compared,omitempty"`
	// Standings replace those of the GPUs.
	Standings map[proto.AgentID]Standing `json:"standings,omitempty"`
}

// StartCheck begins a check with the same cells on each of some GPUs.
type StartCheck struct {
	GPUs  []proto.AgentID `json:"gpus"`
	Cells []CheckedCell   `json:"cells,omitempty"`
}

// AddRun adds a run to the check that began at Index, if that check has exactly Number runs so far.
type AddRun struct {
	GPU    proto.AgentID `json:"gpu"`
	Index  uint64        `json:"index"`
	Number int           `json:"number"`
	Run    CheckedRun    `json:"run"`
}

// EndCheck ends the check that began at Index.
type EndCheck struct {
	GPU     proto.AgentID `json:"gpu"`
	Index   uint64        `json:"index"`
	Problem string        `json:"problem,omitempty"`
}

func (m *Machine) updateInventoryLocked(cmd *UpdateInventory) (reply Reply) {
	m.v.Inventory.Index = m.v.AppliedIndex
	put := func(gpu GPU) {
		own(m, &m.v.Inventory.GPUs)[gpu.ID] = &gpu
		reply.Accepted = true
	}
	for _, seen := range cmd.Seen {
		if known := m.v.Inventory.GPUs[seen.ID]; known != nil {
			put(GPU{seen, known.Check, known.Previous})
		} else if m.v.Inventory.Takes(seen) {
			put(GPU{Sighting: seen})
		}
	}
	for _, id := range cmd.Forget {
		if m.v.Inventory.GPUs[id] != nil {
			delete(own(m, &m.v.Inventory.GPUs), id)
			m.v.Inventory.Forgot, reply.Accepted = m.v.AppliedTime, true
		}
	}
	for _, start := range cmd.Start {
		for _, id := range start.GPUs {
			if gpu := m.v.Inventory.GPUs[id]; gpu != nil && !gpu.Check.IsRunning() {
				put(GPU{gpu.Sighting, &GPUCheck{Index: m.v.AppliedIndex, Stack: gpu.Stack, Card: gpu.Card, Cells: start.Cells}, gpu.Readings()})
			}
		}
	}
	for _, add := range cmd.Runs {
		if gpu, ok := m.checkingLocked(add.GPU, add.Index); ok && len(gpu.Check.Runs) == add.Number && add.Run.Outcome.Known() {
			gpu.Check.Runs = append(slices.Clip(gpu.Check.Runs), add.Run)
			put(gpu)
		}
	}
	for _, end := range cmd.End {
		if gpu, ok := m.checkingLocked(end.GPU, end.Index); ok {
			gpu.Check.Ended, gpu.Check.Problem = m.v.AppliedTime, end.Problem
			if end.Problem == "" || gpu.Previous != nil && len(gpu.Previous.Runs) == 0 {
				gpu.Previous = nil
			}
			put(gpu)
		}
	}
	for _, increase := range cmd.Increases {
		m.addIncreaseLocked(increase)
		reply.Accepted = true
	}
	m.v.Inventory.RunsCompared = m.v.Inventory.RunsCompared || cmd.RunsCompared
	m.setStandingsLocked(cmd.Standings)
	reply.Accepted = reply.Accepted || len(cmd.Standings) > 0 || cmd.RunsCompared
	return reply
}

func (m *Machine) setStandingsLocked(standings map[proto.AgentID]Standing) {
	for id, standing := range standings {
		known := m.v.Inventory.GPUs[id]
		if known == nil {
			continue
		}
		gpu := *known
		gpu.Standing = standing
		gpu.WasNormal = gpu.WasNormal || standing == StandingNormal
		own(m, &m.v.Inventory.GPUs)[id] = &gpu
	}
}

// checkingLocked returns copies of a GPU and its check, if the check that began at index is under way.
func (m *Machine) checkingLocked(id proto.AgentID, index uint64) (GPU, bool) {
	gpu := m.v.Inventory.GPUs[id]
	if gpu == nil || !gpu.Check.IsRunning() || gpu.Check.Index != index {
		return GPU{}, false
	}
	return GPU{gpu.Sighting, new(*gpu.Check), gpu.Previous}, true
}
