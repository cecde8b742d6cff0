package dispatch

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestASpanLastsUntilItsLastCellHasAResult(t *testing.T) {
	cellAt := func(job string, length, batch int) proto.Cell {
		return proto.Cell{Workload: proto.Workload{Name: job}, SeqLen: length, Batch: batch}
	}
	all := spans{}
	var records []*registry.Record
	for _, size := range [][2]int{{256, 8}, {512, 32}, {128, 8}, {512, 8}} {
		records = append(records, &registry.Record{Cell: cellAt("jobs:train", size[0], size[1])})
		all.note(nil, records[len(records)-1])
	}
	all.note(nil, &registry.Record{Cell: cellAt("jobs:other", 4096, 64)})
	all.note(nil, &registry.Record{Cell: cellAt("jobs:train", 1024, 64), Check: &proto.Check{}})

	task := proto.Task{Cell: cellAt("jobs:train", 256, 8)}
	want := proto.Domain{SeqLen: proto.Range{128, 512}, Batch: proto.Range{8, 32}}
	if got := all.find(task, len(records)); got != (proto.Domain{}) {
		t.Errorf("with an agent for each cell, the span is %v", got)
	}
	for i, r := range records {
		if got := all.find(task, 2); got != want {
			t.Errorf("after %d results, the span is %v, want %v", i, got, want)
		}
		all.note(r, &registry.Record{Cell: r.Cell, Settled: &registry.Settlement{}})
	}
	if got := all.find(task, 2); got != (proto.Domain{}) || len(all) != 1 {
		t.Errorf("at the end, the span is %v, and %d are kept", got, len(all))
	}
}

// newAgents lists agents that no audit has seen yet.
type newAgents struct {
	Queue
	agents   []proto.AgentInfo
	listings int
}

func (q *newAgents) Agents(context.Context) ([]proto.AgentInfo, error) {
	q.listings++
	return q.agents, nil
}

type emptyRegistry struct{ Registry }

func (emptyRegistry) View() registry.View { return registry.View{} }

func TestASpanIsSharedByAgentsThatHaveJustStarted(t *testing.T) {
	cell := proto.Cell{Workload: proto.Workload{Name: "jobs:train"}, GPU: stack.GPU, Driver: stack.Driver, Batch: 1}
	for agents, isShared := range map[int]bool{1: false, 2: true, 3: false} {
		q := &newAgents{}
		for range agents {
			q.agents = append(q.agents, proto.AgentInfo{Stack: stack})
		}
		d, err := New(100, Deps{Registry: emptyRegistry{}, Queue: q, Log: slog.New(slog.DiscardHandler), Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		term := d.Begin()
		for _, cell.SeqLen = range []int{128, 256, 512} {
			term.windows.spans.note(nil, &registry.Record{Cell: cell})
		}
		for range 2 {
			tasks := []proto.Task{{Cell: cell}}
			term.addSpans(t.Context(), tasks)
			if tasks[0].IsShared != isShared || q.listings != 1 {
				t.Errorf("with %d agents, %d listings give %+v", agents, q.listings, tasks[0])
			}
		}
	}
}
