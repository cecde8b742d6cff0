package dispatch

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCompare(t *testing.T) {
	cell := proto.Cell{GPU: stack.GPU, Driver: stack.Driver, SeqLen: 64}
	key := registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()}
	id := func(n string) proto.TaskID { return proto.TaskID("s-" + string(cell.ID()) + "-" + n) }
	rec := &registry.Record{Key: key, Cell: cell}
	for _, n := range []string{"4", "3"} {
		rec.Open = append(rec.Open, registry.OpenTask{Task: proto.Task{ID: id(n)}})
	}
	v := registry.View{Records: registry.Records{}.With(rec)}
	measured := proto.TaskID("m-" + string(cell.ID()) + "-1") // the same cell, another origin

	w := newWindows(nil, nil)
	audit := func(waiting map[proto.TaskID]bool) (missing []proto.Task, stale map[proto.Pool][]proto.TaskID, strangers int) {
		missing = w.audited(v, waiting)
		stale, strangers = compare(v, waiting, w.open)
		return missing, stale, strangers
	}
	missing, stale, strangers := audit(map[proto.TaskID]bool{id("1"): true, id("2"): true, measured: true, "nonsense": true})
	if len(missing) != 2 || missing[0].ID != id("3") || missing[1].ID != id("4") {
		t.Errorf("missing %v", missing)
	}
	pool := proto.PoolOf(proto.OriginSimulated, stack.GPU, stack.Driver)
	if len(stale) != 1 || !slices.Equal(stale[pool], []proto.TaskID{id("1"), id("2")}) {
		t.Errorf("stale %v", stale)
	}
	if strangers != 2 {
		t.Errorf("%d strangers tasks, want 2", strangers)
	}
	if missing, stale, _ := audit(map[proto.TaskID]bool{id("3"): true, id("4"): true}); len(missing)+len(stale) != 0 {
		t.Errorf("missing %v, stale %v where registry and queue agree", missing, stale)
	}
}
