package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// directRunLifetime is how long a direct run is kept after a coordinator last asked for it.
	// Coordinators repeat it every few seconds for as long as they want the result.
	directRunLifetime = time.Minute
	// maxDirectRuns bounds both the direct runs that wait and those that are remembered as
	// taken. A check makes a handful.
	maxDirectRuns = 256
)

// orders holds what decides the agent's next step besides the work queue: the runs that
// coordinators sent to this very GPU, whether they set it aside, and whether another process uses it.
type orders struct {
	mu      sync.Mutex // guards the rest
	waiting []directRun
	// taken are the direct runs that are under way, done or stopped, oldest first.
	taken      []run
	setAside   proto.SetAside
	asideUntil time.Time
	gpuBusy    bool
	// interrupt ends the context of untilChange; nil before the first.
	interrupt context.CancelFunc
}

type directRun struct {
	task    proto.Task
	expires time.Time
}

func runOf(task proto.Task) run { return run{task.ID, task.Fence} }

// untilChange returns a context that ends when the orders change. Call it before reading them.
func (o *orders) untilChange(ctx context.Context) (context.Context, context.CancelFunc) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ctx, o.interrupt = context.WithCancel(ctx)
	return ctx, o.interrupt
}

func (o *orders) changedLocked() {
	if o.interrupt != nil {
		o.interrupt()
	}
}

// hear takes from a message what concerns this agent. A repeated order only lasts longer.
func (o *orders) hear(id proto.AgentID, c proto.Control) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, direct := range c.Runs {
		if slices.Contains(direct.Agents, id) {
			o.addLocked(directRun{direct.Task, now.Add(directRunLifetime)})
		}
	}
	o.waiting = slices.DeleteFunc(o.waiting, func(d directRun) bool { return c.Stops(d.task) })
	for _, aside := range c.SetAside {
		if aside.Agent != id {
			continue
		}
		if aside != o.setAside || !now.Before(o.asideUntil) {
			o.changedLocked()
		}
		o.setAside, o.asideUntil = aside, now.Add(proto.SetAsideFor)
	}
}

func (o *orders) addLocked(d directRun) {
	this := runOf(d.task)
	if slices.Contains(o.taken, this) {
		return
	}
	if at := slices.IndexFunc(o.waiting, func(w directRun) bool { return runOf(w.task) == this }); at >= 0 {
		o.waiting[at] = d
		return
	}
	o.waiting = appendBounded(o.waiting, d)
	o.changedLocked()
}

// appendBounded appends an item, and drops the oldest beyond maxDirectRuns.
func appendBounded[T any](items []T, item T) []T {
	return append(items[max(0, len(items)+1-maxDirectRuns):], item)
}

// takeDirectRun returns the oldest direct run that is still wanted. It is not returned again
// unless forget is called.
func (o *orders) takeDirectRun() (proto.Task, bool) {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = slices.DeleteFunc(o.waiting, func(d directRun) bool { return now.After(d.expires) })
	if len(o.waiting) == 0 {
		return proto.Task{}, false
	}
	task := o.waiting[0].task
	o.waiting, o.taken = o.waiting[1:], appendBounded(o.taken, runOf(task))
	return task, true
}

// forget lets a direct run that gave no result be taken again when a coordinator repeats it.
func (o *orders) forget(this run) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken = slices.DeleteFunc(o.taken, func(r run) bool { return r == this })
}

// setGPUBusy notes whether another process uses the GPU, and reports whether that has changed.
// Meanwhile only the newest direct run is kept; coordinators repeat the others if they still want them.
func (o *orders) setGPUBusy(busy bool) (changed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if busy {
		o.waiting = o.waiting[max(0, len(o.waiting)-1):]
	}
	changed, o.gpuBusy = o.gpuBusy != busy, busy
	if changed {
		o.changedLocked()
	}
	return changed
}

func (o *orders) isGPUBusy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.gpuBusy
}

// aside returns the order that sets the agent aside, and for how long it still holds.
// Both are zero if there is none.
func (o *orders) aside() (proto.SetAside, time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if left := time.Until(o.asideUntil); left > 0 {
		return o.setAside, left
	}
	return proto.SetAside{}, 0
}
