package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// job builds the requests of an invented job.
type job struct {
	events       []allocator.Event
	emptiesCache bool
}

func (j *job) alloc(size proto.Bytes) uint64 {
	addr := uint64(len(j.events) + 1)
	j.events = append(j.events, allocator.Event{Action: allocator.Alloc, Addr: addr, Size: int64(size)})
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
