package web

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/allocator/timeline"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// cachedEvents is how many events the runs that are kept open have together.
	cachedEvents = 4 << 20
	// maxUpload is the longest file that a coordinator takes; fleetctl trace show
	// opens larger ones.
	maxUpload = 128 << 20
	// cachedRuns is how many runs are kept open at most.
	cachedRuns = 256
	// keptMaps is how many settings of one run are kept mapped.
	keptMaps = 12
)

// run is a recording that is open, of the fleet or of somebody's file.
type run struct {
	Digest proto.Digest
	File   string // its name, of an uploaded one
	Meta   trace.Meta
	Events int
	Result recording.Result // under the recorded settings
	Peak   timeline.Peak
	Lines  runLines
	course *timeline.Run
	source *recording.Run

	maps cache.Cache[string, timeline.Map] // by setting
}

// Conf is the setting that the run was recorded under.
func (r *run) Conf() string { return r.source.Conf() }

// Caveats are sentences on what the recording does not show.
func (r *run) Caveats() (out []string) {
	if b := r.Result.Bounds; b != nil {
		out = append(out, "The boundary is not known: "+b.Reason+".", "Next: "+b.RecordNext+".")
	}
	for _, note := range r.Result.Notes {
		out = append(out, "Note: "+note+".")
	}
	return out
}

// mapped is the run's map under a setting, made once.
func (r *run) mapped(conf string, set allocator.Settings, stop func() bool) (timeline.Map, error) {
	return r.maps.Load(conf, cache.Limit{Values: keptMaps}, func() (timeline.Map, int, error) {
		m, err := r.course.Cases(set, stop)
		return m, 0, err
	})
}

// openRun reads a recording from a file of whatever form and checks that it can be
// replayed.
func openRun(path string, stop func() bool) (*run, error) {
	rec, err := recording.Read(path, trace.MostUsed)
	if err != nil {
		return nil, err
	}
	r := &run{Meta: rec.Meta, Events: len(rec.Events)}
	if r.source, err = recording.New(rec, stop); err != nil {
		return nil, err
	}
	if r.Result, err = r.source.Analyze(stop); err != nil {
		return nil, err
	}
	set := r.source.AllocatorSettings()
	if r.course, err = timeline.Open(r.source.Events(), set, int64(r.Meta.DeviceTotal), stop); err != nil {
		return nil, err
	}
	r.Peak, r.Lines = r.course.Peak(set, stop), newRunLines(rec, r.source.Events(), r.course.Ops())
	return r, nil
}

// runCache keeps the runs that were opened last.
type runCache struct {
	// slots bounds the replays that the page makes at once: a coordinator has other
	// work to do.
	slots chan struct{}
	runs  cache.Cache[proto.Digest, *run]
}

func newRunCache() *runCache {
	return &runCache{slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// acquire waits for a slot to replay in.
func (s *runCache) acquire(ctx context.Context) (release func(), err error) {
	select {
	case s.slots <- struct{}{}:
		return func() { <-s.slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// add keeps a run. One that exceeds the limit alone replaces all others.
func (s *runCache) add(r *run) {
	s.runs.Put(r.Digest, r, min(r.Events, cachedEvents), cache.Limit{Values: cachedRuns, Weight: cachedEvents})
}

// digestOf is the name of a recording, as of a trace of the fleet.
func digestOf(content io.Reader) (proto.Digest, error) {
	hash := sha256.New()
	if _, err := io.Copy(hash, content); err != nil {
		return "", fmt.Errorf("read the recording: %w", err)
	}
	return proto.Digest(hex.EncodeToString(hash.Sum(nil))), nil
}

// take reads a recording to its end and opens it. name is that of somebody's file,
// empty for a trace of the fleet.
func (s *runCache) take(ctx context.Context, from io.Reader, name string) (*run, error) {
	file, err := os.CreateTemp("", "oomfleet-run-*")
	if err != nil {
		return nil, fmt.Errorf("keep the recording while it is read: %w", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	digest, err := digestOf(io.TeeReader(from, file))
	if err != nil {
		return nil, err
	}
	release, err := s.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	r, err := openRun(file.Name(), func() bool { return ctx.Err() != nil })
	if err != nil {
		return nil, &unreadableError{file.Name(), err}
	}
	r.File, r.Digest = name, digest
	s.add(r)
	return r, nil
}
