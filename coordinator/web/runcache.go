package web

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/allocator/timeline"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// cachedEvents is how many events the runs that are kept open have together.
	cachedEvents = 4 << 20
	// maxUpload is the longest file that a coordinator takes; fleetctl trace show
	// opens larger ones.
	maxUpload = 128 << 20
	// keptMaps is how many settings of one run are kept mapped.
	keptMaps = 12
)

// run is a recording that is open, of the fleet or of somebody's file.
type run struct {
	Digest     proto.Digest
	File       string // its name, of an uploaded one
	Meta       trace.Meta
	Missing    trace.Missing
	Events     int
	Refused    bool // whether it ended in an out-of-memory
	Peak       timeline.Peak
	Sites      []trace.SiteUse // the largest at the peak, where stacks were recorded
	OtherSites trace.SiteUse
	course     *timeline.Run

	maps cache.Cache[string, timeline.Map] // by setting
}

// Conf is the setting that the run was recorded under.
func (r *run) Conf() string { return r.Meta.Settings[allocator.EnvConf] }

// settings reads a setting as the recording's version of torch does.
func (r *run) settings(conf string) (allocator.Settings, error) {
	if conf == r.Conf() {
		return r.Meta.AllocatorSettings()
	}
	read, err := allocator.ReadEnv(map[string]string{allocator.EnvConf: conf}, r.Meta.Stack.Torch)
	return read.Settings, err
}

// Caveats are sentences on what the recording does not show.
func (r *run) Caveats() (out []string) {
	if r.Refused {
		out = append(out, "The recorded run was refused memory. It is drawn as if there had been room, up to there; what it would have asked for next is not in the recording, so it may need more.")
	}
	if m := r.Missing; m.Before > 0 {
		out = append(out, fmt.Sprintf("The recording began when %s was held already. What led there is one way of many.", m.HeldBefore))
	}
	if r.Missing.Convolutions {
		out = append(out, "The run has convolutions, whose workspaces are smaller where less memory is free: it may live with less than is said here.")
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
	recording, err := trace.Open(path, trace.MostUsed)
	if err != nil {
		return nil, err
	}
	switch {
	case recording.Meta.Truncated || recording.Missing.Start:
		return nil, errors.New("the start of the recording was lost, so it cannot be replayed: switch the history on before the model is loaded")
	case len(recording.Events) == 0:
		return nil, errors.New("nothing was recorded: switch the history on before the model is loaded")
	}
	r := &run{Meta: recording.Meta, Missing: recording.Missing, Events: len(recording.Events)}
	set, err := r.Meta.AllocatorSettings()
	if err != nil {
		return nil, fmt.Errorf("it was recorded under settings that cannot be replayed: %w", err)
	}
	r.Sites, r.OtherSites = largestSites(recording.SitesAtPeak())
	events := recording.Events
	if slices.ContainsFunc(events, func(e allocator.Event) bool { return e.Action == allocator.OOM }) {
		r.Refused = true
		if events, err = allocator.Served(events, set); err != nil {
			return nil, err
		}
	}
	if r.course, err = timeline.Open(events, set, int64(r.Meta.DeviceTotal), stop); err != nil {
		return nil, err
	}
	r.Peak = r.course.Peak(set, stop)
	return r, nil
}

// runCache keeps runs open that were looked at last.
type runCache struct {
	// slots bounds the replays that the page makes at once: a coordinator has other
	// work to do.
	slots chan struct{}

	mu   sync.Mutex // guards runs
	runs []*run     // the one asked for last comes first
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

func (s *runCache) find(digest proto.Digest) *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, r := range s.runs {
		if r.Digest == digest {
			copy(s.runs[1:i+1], s.runs[:i])
			s.runs[0] = r
			return r
		}
	}
	return nil
}

// add keeps a run, and lets go of those that were not looked at for longest.
func (s *runCache) add(r *run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept, events := []*run{r}, r.Events
	for _, old := range s.runs {
		if events += old.Events; old.Digest != r.Digest && events <= cachedEvents {
			kept = append(kept, old)
		}
	}
	s.runs = kept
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
