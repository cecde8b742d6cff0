package recording

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// job builds the requests of an invented job.
type job struct {
	events       []allocator.Event
	emptiesCache bool
	// stack is that of the next allocations, and sites has that of each so far.
	stack *snapshot.Site
	sites []*snapshot.Site
	table *snapshot.StackTable // nil for a job without stacks
}

// at moves the job to a line of its script, and into the given functions. Line 0 is autograd's thread.
func (j *job) at(line int64, functions ...string) {
	frames := []snapshot.Frame{{File: "job.py", Line: line, Function: "<module>"}}
	for _, name := range functions {
		frames = slices.Insert(frames, 0, snapshot.Frame{File: "model.py", Function: name})
	}
	if j.stack = nil; line > 0 && j.table != nil {
		j.stack = j.table.Add(frames)
	}
}

func (j *job) alloc(size proto.Bytes) uint64 {
	addr := uint64(len(j.events) + 1)
	j.events = append(j.events, allocator.Event{Action: allocator.Alloc, Addr: addr, Size: int64(size)})
	j.sites = append(j.sites, j.stack)
	return addr
}

func (j *job) free(addr uint64) {
	j.events = append(j.events, allocator.Event{Action: allocator.FreeRequested, Addr: addr}, allocator.Event{Action: allocator.FreeCompleted, Addr: addr})
}

func (j *job) emptyCache() {
	j.emptiesCache = true
	j.events = append(j.events, allocator.Event{Action: allocator.SegmentFree})
}

// record runs the job through the allocator model. It returns nil if it runs out of memory.
func (j *job) record(t *testing.T, conf string, limit allocator.Limit) (*trace.Recording, allocator.ReplayResult) {
	t.Helper()
	rec := &trace.Recording{Meta: trace.Meta{Settings: map[string]string{allocator.EnvConf: conf}}}
	set, err := allocator.ParseSettings(conf)
	check(t, err)
	program, err := allocator.Compile(j.events)
	check(t, err)
	res := program.Replay(set, allocator.ReplayOptions{Limit: limit, Observe: func(e allocator.Event) { rec.Events = append(rec.Events, e) }})
	if res.OOM {
		return nil, res
	}
	sites, left := make([]*snapshot.Site, len(rec.Events)), j.sites
	for i, e := range rec.Events {
		if e.Action == allocator.Alloc && j.table != nil {
			sites[i], left = left[0], left[1:]
		}
	}
	rec.SetSites(sites)
	return rec, res
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) *trace.Recording {
	t.Helper()
	rec, err := Read(path, trace.MostUsed)
	check(t, err)
	return rec
}

func analyze(t *testing.T, rec *trace.Recording) *Result {
	t.Helper()
	r, err := New(rec, nil)
	check(t, err)
	res, err := r.Analyze(nil)
	check(t, err)
	return &res
}
