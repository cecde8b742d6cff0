package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// pool plays the registry and the queue of one pool. A cell's length says which task it has.
type pool struct {
	*windows
	view  registry.View
	queue []proto.Task
}

func newPool(limit, depth int) *pool {
	w := newWindows(func(proto.Pool) int { return limit }, func(proto.Pool) int { return depth })
	return &pool{windows: w, view: registry.View{Sweeps: map[proto.MatrixID]*registry.Sweep{}}}
}

// submit adds a sweep with a task for each length, or joins the cells that exist.
func (p *pool) submit(id proto.MatrixID, torch string, from, to int) {
	sweep := &registry.Sweep{ID: id}
	p.view.Sweeps[id] = sweep
	var issued []proto.Task
	for length := from; length <= to; length++ {
		cell := proto.Cell{GPU: stack.GPU, Driver: stack.Driver, SeqLen: length, Torch: torch}
		sweep.Cells = append(sweep.Cells, cell.ID())
		rec := registry.Record{Key: registry.Key{Cell: cell.ID()}, Cell: cell}
		known := p.view.Records.Get(rec.Key)
		if known != nil {
			rec = *known
		} else {
			task := proto.Task{ID: proto.TaskID(fmt.Sprint(length)), Cell: cell, CellID: cell.ID()}
			rec.Open = []registry.OpenTask{{Task: task}}
			issued = append(issued, task)
		}
		rec.Sweeps = append(slices.Clip(rec.Sweeps), id)
		p.view.Records = p.view.Records.With(&rec)
	}
	p.queue = append(p.queue, p.admit(p.view, issued)...)
}

// run finishes so many tasks in the order of the queue, except those for another torch, and returns their lengths.
func (p *pool) run(tasks int) string {
	var order []string
	for range tasks {
		at := slices.IndexFunc(p.queue, func(t proto.Task) bool { return t.Cell.Torch == "" })
		if at < 0 {
			break
		}
		task := p.queue[at]
		order = append(order, string(task.ID))
		rec := *p.view.Records.Get(registry.Key{Cell: task.CellID})
		rec.Open = nil
		p.view.Records = p.view.Records.With(&rec)
		p.queue = append(slices.Delete(p.queue, at, at+1), p.admit(p.view, nil)...)
	}
	return strings.Join(order, " ")
}

func expectOrder(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("the tasks ran in the order %q, want %q", got, want)
	}
}

func TestSweepsTakeTurnsForGPUs(t *testing.T) {
	p := newPool(512, 4)
	p.submit("large", "", 100, 700)
	p.submit("small", "", 1, 5)
	expectOrder(t, p.run(14), "100 101 102 103 1 2 104 105 3 4 106 107 5 108")
}

func TestASweepAloneKeepsAllAgentsBusy(t *testing.T) {
	p := newPool(800, 400)
	p.submit("large", "", 1, 1000)
	p.run(10)
	if len(p.queue) != 400 {
		t.Errorf("%d tasks are in the queue for 200 agents", len(p.queue))
	}
	p.run(990)
	for _, win := range p.pools {
		if len(win.lanes)+len(p.open)+win.held+win.out > 0 {
			t.Errorf("%+v is left", win)
		}
	}
}

func TestACellOfTwoSweepsWaitsWithTheSmallerOne(t *testing.T) {
	p := newPool(512, 4)
	p.submit("large", "", 100, 700)
	p.submit("small", "", 650, 650)
	expectOrder(t, p.run(6), "100 101 102 103 650 104")
}

func TestSweepsTakeTurnsWhenThePoolIsFull(t *testing.T) {
	p := newPool(1, 4)
	p.submit("a", "", 10, 19)
	p.submit("b", "", 20, 29)
	p.submit("c", "", 30, 39)
	expectOrder(t, p.run(7), "10 11 20 30 12 21 31")
}

func TestTasksThatNoAgentTakesSlowNoOthers(t *testing.T) {
	p := newPool(512, 4)
	p.submit("other torch", "1.0", 100, 199)
	p.submit("served", "", 1, 50)
	if len(p.queue) != 8 {
		t.Errorf("%d tasks are in the queue, want 4 of each sweep", len(p.queue))
	}
	expectOrder(t, p.run(6), "1 2 3 4 5 6")
}
