package dispatch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// perAgent is how many tasks an announced agent may have waiting for it at
// least: it takes one at a time, and more are issued in rounds.
const perAgent = 4

// windows bound what lies in the queue for each pool: a huge sweep that nobody
// serves would fill the queue, which all pools share, and starve every other
// sweep without a word. Within the bound, sweeps take turns (see lane). The rest is held
// back here, in the order of issue, and published as the pool's tasks are done. It only saves work: the
// audit of a new term finds the same tasks in the registry.
type windows struct {
	// limit is how many tasks of a pool may lie in the queue, and depth how many keep its agents busy.
	limit, depth func(proto.Pool) int
	// records are those that follow has seen last, and open their open tasks.
	records registry.Records
	open    map[proto.TaskID]*openTask
	// due are the open tasks that are not held back: the queue ought to have them.
	due   map[proto.TaskID]*openTask
	pools map[proto.Pool]*window
	// leftovers and spans follow the same records.
	leftovers leftovers
	spans     spans
}

// window is one pool's.
type window struct {
	pool proto.Pool
	// out is how many open tasks were published, held how many are held back.
	out, held int
	lanes     map[laneKey]*lane
	// clock is for lane.served.
	clock uint64
}

type openTask struct {
	*proto.Task
	window *window
	lane   *lane
	state  taskState
	// missingSince is when an audit first missed it in the queue while reports were pending.
	missingSince time.Time
}

type taskState int

const (
	taskUnsent taskState = iota // just issued, or lost
	taskHeld
	taskOut
	taskClosed
)

func newWindows(limit, depth func(proto.Pool) int) *windows {
	return &windows{limit: limit, depth: depth, leftovers: leftovers{}, spans: spans{},
		open: map[proto.TaskID]*openTask{}, due: map[proto.TaskID]*openTask{}, pools: map[proto.Pool]*window{}}
}

// move is the one place where a task's state, and what is counted of it, changes.
func (w *windows) move(t *openTask, to taskState) {
	win := t.window
	switch t.state {
	case taskHeld:
		win.held--
		t.lane.held--
	case taskOut:
		win.out--
		t.lane.out--
	}
	switch t.state = to; to {
	case taskUnsent:
		w.due[t.ID] = t
	case taskOut:
		w.due[t.ID] = t
		win.out++
		t.lane.out++
		t.missingSince = time.Time{}
	case taskHeld:
		delete(w.due, t.ID)
		t.lane.line = append(t.lane.line, t)
		t.lane.held++
		win.held++
	case taskClosed:
		delete(w.due, t.ID)
		delete(w.open, t.ID)
		win.leave(t.lane)
	}
}

// follow takes the tasks that were opened and closed since the last view.
func (w *windows) follow(v registry.View) {
	for before, after := range v.Records.Since(w.records) {
		w.leftovers.note(before, after)
		w.spans.note(before, after)
		now := openOf(after)
		for _, o := range openOf(before) {
			stays := slices.ContainsFunc(now, func(n registry.OpenTask) bool { return n.Task.ID == o.Task.ID && n.Task.Fence == o.Task.Fence })
			if t := w.open[o.Task.ID]; t != nil && !stays {
				w.move(t, taskClosed)
			}
		}
		for i := range now {
			w.place(&now[i].Task, laneKeyOf(v, after))
		}
	}
	w.records = v.Records
}

// place notes a new open task, or moves a held one to the lane of a sweep that has joined its cell.
func (w *windows) place(task *proto.Task, key laneKey) {
	t := w.open[task.ID]
	if t == nil {
		pool := task.Pool()
		if w.pools[pool] == nil {
			w.pools[pool] = &window{pool: pool, lanes: map[laneKey]*lane{}}
		}
		w.open[task.ID] = &openTask{Task: task, window: w.pools[pool], lane: w.pools[pool].join(key)}
		w.move(w.open[task.ID], taskUnsent)
		return
	}
	if t.state == taskHeld && t.lane.key != key {
		w.move(t, taskUnsent)
		t.window.leave(t.lane)
		t.lane = t.window.join(key)
		w.move(t, taskHeld)
	}
}

func openOf(r *registry.Record) []registry.OpenTask {
	if r == nil {
		return nil
	}
	return r.Open
}

// admit holds back those of the tasks that are open in the view, and returns the held tasks that there is room for.
func (w *windows) admit(v registry.View, tasks []proto.Task) (now []proto.Task) {
	w.follow(v)
	for _, task := range tasks {
		if w.open[task.ID] != nil {
			w.move(w.open[task.ID], taskHeld)
		}
	}
	for _, pool := range slices.Sorted(maps.Keys(w.pools)) {
		if w.pools[pool].held > 0 {
			now = append(now, w.fill(w.pools[pool])...)
		}
	}
	return now
}

// audited takes over what the queue really holds, and returns the open tasks that are
// neither there nor held back, in canonical order: those were lost.
func (w *windows) audited(v registry.View, waiting map[proto.TaskID]bool) (lost []proto.Task) {
	w.follow(v)
	for id := range waiting {
		if t := w.open[id]; t != nil {
			w.move(t, taskOut)
		}
	}
	for id, t := range w.due {
		if !waiting[id] {
			w.move(t, taskUnsent)
			lost = append(lost, *t.Task)
		}
	}
	slices.SortFunc(lost, func(a, b proto.Task) int { return cmp.Compare(a.ID, b.ID) })
	return lost
}

// count is how many tasks are held back.
func (w *windows) count() (n int) {
	for _, win := range w.pools {
		n += win.held
	}
	return n
}

// windowOf is how many tasks of a pool may lie in the queue: more than the
// default where many agents were announced at the last audit.
func (d *Dispatcher) windowOf(pool proto.Pool) int {
	return max(d.tasksPerPool, perAgent*d.agents.Load().byPool[pool])
}
