package dispatch

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// lane has one sweep's open tasks in a pool. Agents take tasks in the order of the queue, so sweeps can take turns
// only if each puts just a few there at a time.
type lane struct {
	key laneKey
	// out is how many open tasks were published, held how many are held back, and open counts all.
	out, held, open int
	// line has the held tasks in order, between others that were held once.
	line []*openTask
	// served orders the lanes by when they last published a task, or began.
	served uint64
}

type laneKey struct {
	sweep proto.MatrixID
	needs needs
}

// needs is what a task asks of an agent beyond its pool. Tasks that no agent takes must not hold up those with
// other needs.
type needs struct{ torch, cuda, jobVersion string }

// laneKeyOf returns the lane of a record's tasks. A cell of several sweeps goes with the smallest, so that a small
// sweep never waits in the lane of a large one. A check run goes with the sweep that waits for it.
func laneKeyOf(v registry.View, rec *registry.Record) laneKey {
	key := laneKey{needs: needs{rec.Cell.Torch, rec.Cell.CUDA, rec.Cell.Workload.JobVersion()}}
	if rec.IsCheck() || rec.IsOpenCheck() {
		key.sweep = rec.Check.Sweep
		return key
	}
	smallest := 0
	for _, id := range rec.Sweeps {
		sweep := v.Sweeps[id]
		if sweep == nil || sweep.Cancelled {
			continue
		}
		hasEarlierResult := len(rec.Earlier) > 0 && v.RecordOf(sweep, rec.Key.Cell).Replaced > 0
		if !hasEarlierResult && (key.sweep == "" || len(sweep.Cells) <= smallest) {
			key.sweep = id
			smallest = len(sweep.Cells)
		}
	}
	return key
}

// join returns the lane of a key, with one more open task.
func (win *window) join(key laneKey) *lane {
	if win.lanes[key] == nil {
		win.clock++
		win.lanes[key] = &lane{key: key, served: win.clock}
	}
	win.lanes[key].open++
	return win.lanes[key]
}

func (win *window) leave(l *lane) {
	l.open--
	if l.open == 0 {
		delete(win.lanes, l.key)
	}
}

// fill returns the held tasks of a pool that there is room for, one of each lane in turn. The lanes that hold tasks
// back share the pool's depth equally, and each may have at least one task in the queue.
func (w *windows) fill(win *window) (now []proto.Task) {
	var waiting []*lane
	rivals := map[needs]int{}
	for _, l := range win.lanes {
		if l.held > 0 {
			waiting = append(waiting, l)
			rivals[l.key.needs]++
		}
	}
	limit := w.limit(win.pool)
	depth := w.depth(win.pool)
	for win.out < limit {
		waiting = slices.DeleteFunc(waiting, func(l *lane) bool {
			return l.held == 0 || l.out*rivals[l.key.needs] >= depth
		})
		if len(waiting) == 0 {
			break
		}
		next := slices.MinFunc(waiting, func(a, b *lane) int {
			return cmp.Or(cmp.Compare(a.out, b.out), cmp.Compare(a.served, b.served))
		})
		t := next.takeHeld()
		w.move(t, taskOut)
		now = append(now, *t.Task)
		win.clock++
		next.served = win.clock
		if next.held == 0 {
			rivals[next.key.needs]--
		}
	}
	return now
}

// takeHeld removes the first held task from the line. The lane must have one.
func (l *lane) takeHeld() *openTask {
	at := slices.IndexFunc(l.line, l.holds)
	t := l.line[at]
	l.line = l.line[at+1:]
	return t
}

func (l *lane) holds(t *openTask) bool { return t.state == taskHeld && t.lane == l }

// fewestAgents is assumed for a pool with fewer, since the last audit may have missed some that have just started.
const fewestAgents = 2

// depthOf returns how many tasks the sweeps of a pool share: one that each agent runs, and one that it runs next.
func (d *Dispatcher) depthOf(pool proto.Pool) int {
	return 2 * max(fewestAgents, d.agents.Load().byPool[pool])
}
