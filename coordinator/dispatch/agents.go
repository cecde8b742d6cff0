package dispatch

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxStopped is how many task ids go into one message to agents: half of what a
// queue takes with its default limit of 1 MiB.
const maxStopped = 10_000

// agents are what the leader's last audit saw of the agents.
// An agent that is not announced any more is not among them.
type agents struct {
	announced []proto.AgentInfo
	byPool    map[proto.Pool]int
	clocksOff map[proto.AgentID]bool // those whose clocks are, which the log has
	// backdated has the date of each announcement that seemed too old.
	backdated map[proto.AgentID]int64
}

// clockLimit is how far an agent's clock may be from this coordinator's before
// that is said: more than an announcement is old, and far less than the 15
// minutes at which a trace store refuses the agent.
const clockLimit = time.Minute

// noteAgents takes what was announced at a time, and returns those whose clocks are off
// by more than clockLimit and were not before. After an outage the queue may list old announcements again,
// so a clock is known to be behind only once such an announcement has been renewed.
func (d *Dispatcher) noteAgents(announced []proto.AgentInfo, at time.Time) (off []proto.AgentInfo) {
	before := d.agents.Load()
	seen := &agents{announced, map[proto.Pool]int{}, map[proto.AgentID]bool{}, map[proto.AgentID]int64{}}
	for _, a := range announced {
		seen.byPool[a.Stack.Pool(a.Origin)]++
		if a.SeenUnixMS == 0 || at.Sub(time.UnixMilli(a.SeenUnixMS)).Abs() <= clockLimit {
			continue
		}
		if a.SeenUnixMS < at.UnixMilli() {
			seen.backdated[a.ID] = a.SeenUnixMS
			previous, wasBackdated := before.backdated[a.ID]
			isRenewed := wasBackdated && a.SeenUnixMS > previous
			if !isRenewed && !before.clocksOff[a.ID] {
				continue
			}
		}
		seen.clocksOff[a.ID] = true
		if !before.clocksOff[a.ID] {
			off = append(off, a)
		}
	}
	d.agents.Store(seen)
	return off
}

// HasWrongClock reports whether the audits have found that an agent's clock is off.
func (d *Dispatcher) HasWrongClock(id proto.AgentID) bool { return d.agents.Load().clocksOff[id] }

// Online returns the agents that the last audit saw.
func (d *Dispatcher) Online() []proto.AgentInfo { return d.agents.Load().announced }

// auditAgents looks at what the agents announce, and tells those that run a task
// which is not open any more to end it: one that did not hear it when the task
// was cancelled hears it now. Nothing depends on it but GPU time, so a queue
// that cannot say is no reason to end the round.
func (t *Term) auditAgents(ctx context.Context) {
	agents, err := t.Queue.Agents(ctx)
	if t.listed = err == nil; !t.listed {
		t.Log.Warn("cannot list the agents, will retry", "error", err)
		return
	}
	now := t.Now()
	for _, a := range t.noteAgents(agents, now) {
		t.Log.Warn("an agent's clock differs from this coordinator's, and S3 rejects requests at 15 minutes of skew: check NTP on both machines",
			"agent", a.ID, "host", a.Host, "its_time", time.UnixMilli(a.SeenUnixMS).UTC(), "time_here", now.UTC())
	}
	view := t.Registry.View() // after the agents: what one of them runs was committed before
	closed := unwanted(view, agents)
	for _, pool := range slices.Sorted(maps.Keys(closed)) {
		t.Stop(ctx, pool, closed[pool], view.AppliedIndex)
	}
}

// unwanted are the tasks that agents run and that are not open, by pool. Tasks of
// cells that the registry never knew are another registry's.
func unwanted(v registry.View, agents []proto.AgentInfo) map[proto.Pool][]proto.TaskID {
	out := make(map[proto.Pool][]proto.TaskID)
	for _, a := range agents {
		if a.Task == "" || a.State == proto.AgentQuarantined { // that one only keeps the task's result
			continue
		}
		rec := v.Records.Get(registry.KeyOfTask(a.Task))
		if rec == nil || slices.ContainsFunc(rec.Open, func(o registry.OpenTask) bool { return o.Task.ID == a.Task }) {
			continue
		}
		pool := a.Stack.Pool(a.Origin)
		out[pool] = append(out[pool], a.Task)
	}
	return out
}

// Stop tells the agents of a pool to end their runs of tasks that were not open
// at a log position. What they do not hear now is told again by the next audit.
func (d *Dispatcher) Stop(ctx context.Context, pool proto.Pool, ids []proto.TaskID, seen uint64) {
	for some := range slices.Chunk(ids, maxStopped) {
		if err := d.Queue.Tell(ctx, pool, proto.Control{Stop: some, Seen: proto.Fence(seen)}); err != nil {
			d.Log.Warn("cannot notify agents of cancelled tasks, will retry", "tasks", len(ids), "error", err)
			return
		}
	}
	d.metrics.stopped.Add(float64(len(ids)))
}
