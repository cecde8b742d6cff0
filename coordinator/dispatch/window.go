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
// sweep without a word. What is over the bound is held back here, in the order of
// issue, and published as the pool's tasks are done. It only saves work: the
// audit of a new term finds the same tasks in the registry.
type windows struct {
	// limit is how many tasks of a pool may lie in the queue.
	limit func(proto.Pool) int
	// records are those that follow has seen last, and open their open tasks.
	records registry.Records
	open    map[proto.TaskID]*openTask
	// due are the open tasks that are not held back: the queue ought to have them.
	due   map[proto.TaskID]*openTask
	pools map[proto.Pool]*window
}

// window is one pool's.
type window struct {
	pool proto.Pool
	// out is how many open tasks were published, held how many are held back.
	out, held int
	// line has the held tasks in order, between others that were held once.
	line []*openTask
}

type openTask struct {
	*proto.Task
	window *window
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

func newWindows(limit func(proto.Pool) int) *windows {
	return &windows{limit: limit, open: map[proto.TaskID]*openTask{}, due: map[proto.TaskID]*openTask{}, pools: map[proto.Pool]*window{}}
}

// move is the one place where a task's state, and what is counted of it, changes.
func (w *windows) move(t *openTask, to taskState) {
	win := t.window
	switch t.state {
	case taskHeld:
		win.held--
	case taskOut:
		win.out--
	}
	switch t.state = to; to {
	case taskUnsent:
		w.due[t.ID] = t
	case taskOut:
		w.due[t.ID] = t
		win.out++
		t.missingSince = time.Time{}
	case taskHeld:
		delete(w.due, t.ID)
		win.line = append(win.line, t)
		win.held++
	case taskClosed:
		delete(w.due, t.ID)
		delete(w.open, t.ID)
	}
}

// follow takes the tasks that were opened and closed since the last view.
func (w *windows) follow(v registry.View) {
	for before, after := range v.Records.Since(w.records) {
		now := openOf(after)
		for _, o := range openOf(before) {
			stays := slices.ContainsFunc(now, func(n registry.OpenTask) bool { return n.Task.ID == o.Task.ID && n.Task.Fence == o.Task.Fence })
			if t := w.open[o.Task.ID]; t != nil && !stays {
				w.move(t, taskClosed)
			}
		}
		for i := range now {
			if task := &now[i].Task; w.open[task.ID] == nil {
				pool := task.Pool()
				if w.pools[pool] == nil {
					w.pools[pool] = &window{pool: pool}
				}
				w.open[task.ID] = &openTask{Task: task, window: w.pools[pool]}
				w.move(w.open[task.ID], taskUnsent)
			}
		}
	}
	w.records = v.Records
}

func openOf(r *registry.Record) []registry.OpenTask {
	if r == nil {
		return nil
	}
	return r.Open
}

// admit returns those of the tasks that may be published now, and holds back the
// others that are open in the view.
func (w *windows) admit(v registry.View, tasks []proto.Task) (now []proto.Task) {
	w.follow(v)
	for _, task := range tasks {
		switch t := w.open[task.ID]; {
		case t == nil:
		case t.window.held > 0 || t.window.out >= w.limit(t.window.pool):
			w.move(t, taskHeld)
		default:
			w.move(t, taskOut)
			now = append(now, *t.Task)
		}
	}
	return now
}

// more returns the held tasks that there is room for by now. A window is filled
// up once half of it is free, so that tasks go in batches.
func (w *windows) more(v registry.View) (now []proto.Task) {
	w.follow(v)
	for _, pool := range slices.Sorted(maps.Keys(w.pools)) {
		win, limit := w.pools[pool], w.limit(pool)
		if win.out > limit/2 {
			continue
		}
		for ; len(win.line) > 0 && win.out < limit; win.line = win.line[1:] {
			if t := win.line[0]; t.state == taskHeld {
				w.move(t, taskOut)
				now = append(now, *t.Task)
			}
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
	for _, win := range w.pools {
		if len(win.line) > 2*win.held { // a sweep was cancelled
			win.line = slices.DeleteFunc(win.line, func(t *openTask) bool { return t.state != taskHeld })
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
