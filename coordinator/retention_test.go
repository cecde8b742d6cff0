package coordinator

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/internal/test/memq"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// store is a trace store of names and times.
type store struct {
	coordinatortest.UnsharedStore
	mu      sync.Mutex // guards the rest
	objects []trace.StoredObject
	fail    error
	// listed runs after a listing, before anything is removed.
	listed func()
}

func (s *store) put(kind trace.ObjectKind, digest proto.Digest, age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects = slices.DeleteFunc(s.objects, func(o trace.StoredObject) bool { return o.Digest == digest && digest != "" })
	s.objects = append(s.objects, trace.StoredObject{Kind: kind, Key: fmt.Sprintf("%s/%s", kind, digest), Digest: digest, Size: 10, Modified: time.Now().Add(-age)})
}

func (s *store) Objects(context.Context) iter.Seq2[trace.StoredObject, error] {
	return func(yield func(trace.StoredObject, error) bool) {
		s.mu.Lock()
		all, fail, listed := slices.Clone(s.objects), s.fail, s.listed
		s.mu.Unlock()
		for _, o := range all {
			if !yield(o, nil) {
				return
			}
		}
		if fail != nil {
			yield(trace.StoredObject{}, fail)
		}
		if listed != nil {
			listed()
		}
	}
}

func (s *store) Remove(_ context.Context, o trace.StoredObject) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.objects, func(k trace.StoredObject) bool { return k.Key == o.Key })
	if at >= 0 && !s.objects[at].Modified.Equal(o.Modified) {
		return trace.ErrChanged
	}
	if at >= 0 {
		s.objects = slices.Delete(s.objects, at, at+1)
	}
	return nil
}

func (s *store) keys() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var keys []string
	for _, o := range s.objects {
		keys = append(keys, string(o.Digest))
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

const day = 24 * time.Hour

// digest is one of 64 digits that begins with a word.
func digest(word string) proto.Digest {
	return proto.Digest(fmt.Sprintf("%s%0*d", word, 64-len(word), 0))
}

// withGarbage is a coordinator whose registry refers to "run", with one sweep.
func withGarbage(t *testing.T) (*fleet, *store, *Coordinator) {
	t.Helper()
	f, s := newFleet(t), &store{}
	f.cfg.AuditEvery = time.Hour // rounds are made by hand
	c, err := New(f.cfg, Deps{Registry: f.registry, Queue: f.queue, Traces: f.traces, Garbage: s, Metrics: f.metrics})
	if err != nil {
		t.Fatal(err)
	}
	f.submit(c, "[128]")
	if _, err := c.begin(nil).Round(f.ctx, true); err != nil {
		t.Fatal(err)
	}
	for _, rec := range f.registry.View().Records.All() {
		r := runOf(rec.Open[0].Task, "a")
		r.Evidence.Trace = &proto.TraceRef{Digest: digest("run")}
		if _, err := f.registry.Propose(f.ctx, registry.Command{Version: 1, TakeResult: &registry.TakeResult{Result: r}}); err != nil {
			t.Fatal(err)
		}
	}
	return f, s, c
}

func TestCollect(t *testing.T) {
	f, s, c := withGarbage(t)
	s.put(trace.KindTrace, digest("run"), 900*day)
	s.put(trace.KindTrace, digest("late"), 8*day)
	s.put(trace.KindTrace, digest("fresh"), 6*day)
	s.put(trace.KindProgram, digest("program"), 8*day)
	s.put(trace.KindEvidence, digest("evidence"), 8*day)
	s.put(trace.KindCanary, "", 8*day)
	s.put(trace.KindUpload, digest("upload"), 8*day)
	before := s.keys()
	got, err := c.Collect(f.ctx, CollectRequest{Keep: 7 * day, DryRun: true})
	if err != nil || !got.DryRun || got.Objects != 7 || got.Referred != 1 || got.Young != 1 || got.Found != 5 || len(got.Garbage) != 5 || got.Removed != 0 {
		t.Errorf("dry run: %+v, %v", got, err)
	}
	if s.keys() != before {
		t.Errorf("a dry run leaves %s", s.keys())
	}
	if got, err = c.Collect(f.ctx, CollectRequest{Keep: 7 * day}); err != nil || got.Removed != 5 || got.Freed != 50 {
		t.Errorf("%+v, %v", got, err)
	}
	if want := string(digest("fresh") + " " + digest("run")); s.keys() != want {
		t.Errorf("left %s, want %s", s.keys(), want)
	}
	f.counted(map[string]float64{
		`oomfleet_collections_total{result="done"}`:         1,
		`oomfleet_collections_total{result="dry_run"}`:      1,
		`oomfleet_collected_objects_total{kind="trace"}`:    1,
		`oomfleet_collected_objects_total{kind="upload"}`:   1,
		`oomfleet_collected_objects_total{kind="evidence"}`: 1,
		`oomfleet_collected_bytes_total`:                    50,
		`oomfleet_collections_total{result="failed"}`:       0,
		`oomfleet_tasks_stopped_total`:                      0,
		`oomfleet_collected_objects_total{kind="canary"}`:   1,
		`oomfleet_collected_objects_total{kind="program"}`:  1,
		`oomfleet_collections_total{result="refused"}`:      0,
	})
}

// TestCollectRefuses: whatever speaks against it leaves everything.
func TestCollectRefuses(t *testing.T) {
	week := CollectRequest{Keep: 7 * day}
	for name, tc := range map[string]struct {
		spoil func(*fleet, *store, *Coordinator)
		with  CollectRequest
		says  string
	}{
		"reports wait":           {func(_ *fleet, _ *store, c *Coordinator) { c.begin(nil) }, week, "results are still queued"},
		"kept too short":         {func(*fleet, *store, *Coordinator) {}, CollectRequest{Keep: 23 * time.Hour}, "24h0m0s at least"},
		"a follower":             {func(f *fleet, _ *store, _ *Coordinator) { f.registry.Lead(false) }, week, "not the leader"},
		"the listing breaks off": {func(_ *fleet, s *store, _ *Coordinator) { s.fail = errors.New("dropped") }, week, "dropped"},
		"another fleet's store": {func(_ *fleet, s *store, _ *Coordinator) {
			for i := range 40 {
				s.put(trace.KindTrace, digest(fmt.Sprintf("other%d-", i)), 30*day)
			}
		}, week, "another fleet"},
		"an empty registry": {func(f *fleet, _ *store, _ *Coordinator) {
			f.registry.Wipe()
		}, week, "database is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			f, s, c := withGarbage(t)
			s.put(trace.KindTrace, digest("late"), 30*day)
			tc.spoil(f, s, c)
			before := s.keys()
			if _, err := c.Collect(f.ctx, tc.with); err == nil || !strings.Contains(err.Error(), tc.says) {
				t.Errorf("%v, want %q", err, tc.says)
			}
			if s.keys() != before {
				t.Errorf("left %s, was %s", s.keys(), before)
			}
		})
	}
	t.Run("force", func(t *testing.T) {
		f, s, c := withGarbage(t)
		for i := range 40 {
			s.put(trace.KindTrace, digest(fmt.Sprintf("other%d-", i)), 30*day)
		}
		if got, err := c.Collect(f.ctx, CollectRequest{Keep: 7 * day, Force: true}); err != nil || got.Removed != 40 {
			t.Errorf("%+v, %v", got, err)
		}
	})
}

// TestCollectBesideUploads: an old object that an agent puts again while garbage
// is looked for, and refers to afterwards, stays.
func TestCollectBesideUploads(t *testing.T) {
	f, s, c := withGarbage(t)
	s.put(trace.KindTrace, digest("reused"), 30*day)
	s.put(trace.KindTrace, digest("late"), 30*day)
	s.listed = func() { s.put(trace.KindTrace, digest("reused"), 0) }
	got, err := c.Collect(f.ctx, CollectRequest{Keep: 7 * day})
	if err != nil || got.Changed != 1 || got.Removed != 1 || s.keys() != string(digest("reused")) {
		t.Errorf("%+v, %v; left %s", got, err, s.keys())
	}
}

// TestCollectAgeless: SeaweedFS does not say when an upload began, so none is
// taken for old.
func TestCollectAgeless(t *testing.T) {
	_, s, c := withGarbage(t)
	s.objects = append(s.objects, trace.StoredObject{Kind: trace.KindUpload, Key: "traces/copy.parquet", Digest: "copy"})
	got, err := c.Collect(t.Context(), CollectRequest{Keep: 7 * day})
	if err != nil || got.Young != 1 || got.Removed != 0 || s.keys() != "copy" {
		t.Errorf("%+v, %v; left %s", got, err, s.keys())
	}
}

// TestCollectWaitsForReports: a result that waits longer than objects are kept
// still finds its trace: what is younger than the last moment without reports stays.
func TestCollectWaitsForReports(t *testing.T) {
	f, s, c := withGarbage(t)
	s.put(trace.KindTrace, digest("older"), day)
	// Ten days go by in which something always waits.
	s.put(trace.KindTrace, digest("waiting"), -day) // reported right then
	c.upkeep.Now = func() time.Time { return time.Now().Add(10 * day) }
	got, err := c.Collect(f.ctx, CollectRequest{Keep: 7 * day})
	if err != nil || got.Removed != 1 || got.Young != 1 || s.keys() != string(digest("waiting")) {
		t.Errorf("%+v, %v; left %s", got, err, s.keys())
	}
}

// TestRetain: the leader collects by itself at its interval, and only with a
// configured age.
func TestRetain(t *testing.T) {
	for name, keep := range map[string]time.Duration{"configured": 7 * day, "not configured": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, err := memq.New(memq.Config{})
				if err != nil {
					t.Fatal(err)
				}
				reg, s := coordinatortest.NewReplica(), &store{}
				c, err := New(Config{Retention: Retention{Keep: keep, Every: 6 * time.Hour}}, Deps{Registry: reg, Queue: q, Traces: &coordinatortest.Recordings{}, Garbage: s})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan error, 1)
				go func() { done <- c.Run(ctx) }()
				if _, err := c.Submit(ctx, SubmitRequest{Source: source("[128]"), Origin: proto.OriginMeasured}); err != nil {
					t.Fatal(err)
				}
				s.put(trace.KindTrace, digest("late"), 6*day+22*time.Hour)
				later := time.NewTimer(time.Hour + time.Minute)
				<-later.C
				synctest.Wait()
				if s.keys() == "" {
					t.Error("removed too early")
				}
				later.Reset(6 * time.Hour)
				<-later.C
				synctest.Wait()
				if gone := s.keys() == ""; gone != (keep > 0) {
					t.Errorf("gone: %v", gone)
				}
				cancel()
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}
