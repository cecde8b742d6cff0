package recording

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

func editSnapshot(t *testing.T, rec *trace.Recording, edit func(*snapshot.Snapshot)) *trace.Recording {
	t.Helper()
	s, err := rec.Snapshot()
	check(t, err)
	edit(s)
	var file bytes.Buffer
	check(t, snapshot.Write(&file, s))
	path := filepath.Join(t.TempDir(), "edited.pickle")
	check(t, os.WriteFile(path, file.Bytes(), 0o600))
	return read(t, path)
}

func TestSnapshotsAsPeopleHaveThem(t *testing.T) {
	skipping := func(a allocator.Action) *trace.Recording {
		return editSnapshot(t, read(t, snapshots+"gnn-100.pickle.gz"), func(s *snapshot.Snapshot) {
			s.Devices[0].Events = slices.DeleteFunc(s.Devices[0].Events, func(e allocator.Event) bool { return e.Action == a })
		})
	}
	withoutSettings := func(rec *trace.Recording) *trace.Recording {
		rec.Meta.Settings = nil
		return rec
	}
	split, _ := (&job{events: read(t, snapshots+"gnn-100.pickle.gz").Events}).record(t, "max_split_size_mb:64", allocator.Limit{})
	for name, c := range map[string]struct {
		rec  *trace.Recording
		want proto.Bytes
	}{
		"page of memory_viz":      {read(t, "testdata/memory-viz.html"), 2500},
		"pool id as a list":       {read(t, "testdata/pool-id-list.pickle"), 2500},
		"free_requested skipped":  {skipping(allocator.FreeRequested), 1748},
		"free_completed skipped":  {skipping(allocator.FreeCompleted), 1748},
		"expandable, no settings": {withoutSettings(read(t, snapshots+"gnn-100-expandable.pickle.gz")), 1676},
		"max_split, no settings":  {withoutSettings(split), 1640},
	} {
		if res := analyze(t, c.rec); !res.Exact() || res.Least() != c.want*proto.MiB {
			t.Errorf("%s: %+v", name, res)
		}
	}
	if res := analyze(t, read(t, "testdata/no-allocations.pickle")); res.Exact() || res.Bounds.AtMost != nil || res.Cap != 0 {
		t.Errorf("a history without allocations: %+v", res)
	}
}

func TestEstimateAfterWarmUp(t *testing.T) {
	best := func(rec *trace.Recording) Comparison {
		r, err := New(rec, nil)
		check(t, err)
		rows, err := r.Compare(CompareOptions{})
		check(t, err)
		return rows[0]
	}
	if got := best(read(t, "testdata/after-warm-up.pickle")); got.Bound != Estimate || got.Boundary.Boundary.Boundary != 3600*proto.MiB {
		t.Errorf("%+v", got)
	}
	whole := read(t, "testdata/nanogpt-ddp.parquet")
	want := best(whole).Boundary.Boundary.Boundary
	got := best(editSnapshot(t, whole, func(s *snapshot.Snapshot) { s.Devices[0].Events = whole.Events[len(whole.Events)/2:] }))
	if off := got.Boundary.Boundary.Boundary - want; got.Bound != Estimate || max(off, -off) > want/20 {
		t.Errorf("from the second half: %+v; from the whole run: %s", got, want)
	}
}
