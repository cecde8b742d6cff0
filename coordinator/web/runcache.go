package web

import (
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/security/credential"
	"github.com/oomfleet/oomfleet/internal/tools/timeline"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// cachedEvents is how many events the runs that are kept open have together, and
	// so the most that a coordinator opens.
	cachedEvents = 3 << 20
	// maxUpload is the longest file that a coordinator takes, after decompression;
	// fleetctl trace show opens larger ones.
	maxUpload = 128 << 20
	// cachedRuns is how many runs are kept open at most.
	cachedRuns = 256
	// keptMaps is how many settings of one run are kept mapped.
	keptMaps = 12
	// costlyOps is the number of allocations and frees from which a replay takes some hundredths of a second.
	costlyOps = 300_000
)

// run is a recording that is open, of the fleet or of somebody's file.
type run struct {
	Digest proto.Digest
	File   string // its name, of an uploaded one
	Meta   trace.Meta
	Events int
	Result recording.Result // under the recorded settings
	// Fit says whether it fits the card that it ran on.
	Fit    recording.Fit
	Peak   timeline.Peak
	Lines  runLines
	course *timeline.Run
	source *recording.Run

	maps    cache.Cache[string, timeline.Map] // by setting
	savings atomic.Pointer[[]saving]
}

// Conf is the setting that the run was recorded under.
func (r *run) Conf() string { return r.source.Conf() }

// isCostly reports whether the run is long and its steps vary. A replay can then skip no step,
// and a search of all caps takes hundreds of replays for each setting.
func (r *run) isCostly() bool {
	return r.course.Ops() >= costlyOps && (r.Result.Spread != nil || !r.Result.BandsKnown)
}

// Failure says in a sentence that the run has not fitted, or is empty.
func (r *run) Failure() string {
	switch {
	case r.Fit.Fits == recording.No:
		return "This run does not fit: " + r.Fit.Why + "."
	case r.Result.Bounds != nil && r.Result.Bounds.Refused != nil:
		return "This run ran out of memory."
	}
	return ""
}

// Caveats are sentences on what the recording does not show, other than its bounds and its warnings.
func (r *run) Caveats() (out []string) {
	if r.Result.Spread != nil && r.Result.CapCaveat() != "" {
		out = append(out, "Cap under the recorded settings: "+r.Result.Cap.String()+", "+r.Result.CapCaveat()+".")
	} else if r.Result.Spread != nil {
		out = append(out, "Recommended cap under the recorded settings: "+r.Result.Cap.String()+".")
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
	r.Fit = r.source.SizeFor(r.Result, cards.Card{}, 0, stop).Fit
	set := r.source.AllocatorSettings()
	if r.course, err = timeline.Open(r.source.Events(), set, int64(r.Meta.DeviceTotal), stop); err != nil {
		return nil, err
	}
	r.Peak, r.Lines = r.course.Peak(set, stop), newRunLines(rec, r.source.Events(), r.course.Ops())
	return r, nil
}

// runCache keeps the runs that were opened last.
type runCache struct {
	runs             atomic.Pointer[cache.Cache[proto.Digest, *run]]
	uploads, replays lanes
	// memory is the page's share of the heap, or 0 for no limits at all. otherHeap is what
	// the rest of the process held when the page was last idle.
	memory    int64
	otherHeap atomic.Int64
}

func newRunCache(memory int64) *runCache {
	s := &runCache{uploads: newLanes(8, 2), replays: newLanes(1, 1), memory: memory}
	s.closeAllBut(nil)
	return s
}

func (s *runCache) closeAllBut(keep *run) {
	if s.runs.Store(new(cache.Cache[proto.Digest, *run])); keep != nil {
		s.add(keep)
	}
}

// add keeps a run. One that exceeds the limit alone replaces all others.
func (s *runCache) add(r *run) {
	s.runs.Load().Put(r.Digest, r, min(r.Events, cachedEvents), cache.Limit{Values: cachedRuns, Weight: cachedEvents})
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
	if r, open := s.runs.Load().Get(digest); open {
		return r, nil
	}
	large, err := weighFile(file)
	if err != nil {
		return nil, err
	}
	var r *run
	err = s.replay(ctx, large, nil, func(ctx context.Context) (err error) {
		// The readers take no context, and stop at the end of their file.
		defer context.AfterFunc(ctx, func() { _ = file.Truncate(0) })()
		if r, err = openRun(file.Name(), func() bool { return ctx.Err() != nil }); err != nil {
			return &unreadableError{file.Name(), err}
		}
		if r.Events > cachedEvents {
			return errTooLarge
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	r.File, r.Digest = name, digest
	// An admin may have opened it, and others get it from the cache.
	r.Meta.Cell.Env = credential.HideValues(r.Meta.Cell.Env)
	r.Meta.Cell.Workload.Params = credential.HideValues(r.Meta.Cell.Workload.Params)
	s.add(r)
	return r, nil
}

// weighFile tells a large recording from a small one by what it unpacks to, and refuses one
// that is too large. What is wrong with a file's form is left to its reader.
func weighFile(file *os.File) (large bool, err error) {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return false, err
	}
	_, events, _ := trace.DecodeMeta(file, size)
	if unpacked, err := gzip.NewReader(io.NewSectionReader(file, 0, size)); err == nil {
		size, _ = io.CopyN(io.Discard, unpacked, maxUpload+1)
	}
	if size > maxUpload {
		return false, &http.MaxBytesError{Limit: maxUpload}
	}
	if events > cachedEvents {
		return false, errTooLarge
	}
	return size > smallFile || events > smallEvents, nil
}
