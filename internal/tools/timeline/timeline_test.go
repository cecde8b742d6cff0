package timeline_test

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/tools/timeline"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// recorded opens one of the real recordings that the simulated GPU replays.
func recorded(tb testing.TB, name string) (*timeline.Run, *allocator.Program, trace.Meta) {
	tb.Helper()
	events, meta, err := trace.ReadFile(filepath.Join("..", "..", "..", "agent", "sim", "traces", name+".parquet"))
	if err != nil {
		tb.Fatal(err)
	}
	program, err := allocator.Compile(events)
	if err != nil {
		tb.Fatal(err)
	}
	settings, err := allocator.ParseSettings(meta.Settings[allocator.EnvConf])
	if err != nil {
		tb.Fatal(err)
	}
	run, err := timeline.Open(events, settings, int64(meta.DeviceTotal), nil)
	if err != nil {
		tb.Fatal(err)
	}
	return run, program, meta
}

// TestCasesAreReplays: what the map says of any quota is what a plain replay under
// that quota comes to.
func TestCasesAreReplays(t *testing.T) {
	run, program, meta := recorded(t, "L512_B1_c64")
	for _, conf := range []string{"", "expandable_segments:True", "max_split_size_mb:512", "garbage_collection_threshold:0.9"} {
		set, err := allocator.ParseSettings(conf)
		if err != nil {
			t.Fatal(err)
		}
		m, err := run.Cases(set, nil)
		if errors.Is(err, timeline.ErrManyPaths) {
			t.Logf("%q: %v", conf, err)
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		random := rand.New(rand.NewPCG(1, 2))
		last := m.Cases[len(m.Cases)-1]
		for range 60 {
			quota := last.From + random.Int64N((m.NoRetry*11/10-last.From)/m.Step)*m.Step
			want := program.Replay(set, allocator.ReplayOptions{Limit: allocator.Limit{Cap: quota}, DeviceTotal: int64(meta.DeviceTotal)})
			if got := m.At(quota); told(got.ReplayResult) != told(want) || len(got.Flushes) != want.Retries {
				t.Fatalf("%q, quota %d MiB: the map says %+v with %d flushes, a replay %+v", conf, quota>>20, got.ReplayResult, len(got.Flushes), want)
			}
		}
		t.Logf("%q: %d cases, down to %d MiB", conf, len(m.Cases), last.From>>20)
	}
}

// told is a result without what was reserved when it ended: expandable segments are
// unmapped as far as the quota needs it, on one and the same path.
func told(r allocator.ReplayResult) allocator.ReplayResult {
	r.Reserved = 0
	return r
}

// TestCourseAndPeak: the picture has the peaks that the allocator counts, and what
// held the memory adds up.
func TestCourseAndPeak(t *testing.T) {
	run, _, _ := recorded(t, "L384_B1")
	c := run.Under(run.Recorded(), 0, nil)
	var most int64
	for _, held := range c.Reserved {
		most = max(most, held)
	}
	if most != c.PeakReserved || len(c.Reserved) != timeline.Stretches || c.Ended != run.Ops() {
		t.Errorf("the picture's peak is %d, the allocator's %d, in %d stretches", most, c.PeakReserved, len(c.Reserved))
	}
	p := run.Peak(run.Recorded(), nil)
	var sum int64
	for _, h := range p.Holders {
		sum += h.Bytes()
	}
	if sum != p.Bytes || p.Bytes > c.PeakAllocated || p.Bytes < c.PeakAllocated*99/100 {
		t.Errorf("holders have %d of %d bytes, the allocator counts %d", sum, p.Bytes, c.PeakAllocated)
	}
}

// BenchmarkMove is what a move of the slider costs a coordinator where a page has
// no map, beside one plain replay, and what the map of all quotas costs once.
func BenchmarkMove(b *testing.B) {
	run, program, meta := recorded(b, "L512_B1_c64") // 135,099 events
	quota := int64(10655) << 20
	b.Run("replay", func(b *testing.B) {
		for b.Loop() {
			program.Replay(run.Recorded(), allocator.ReplayOptions{Limit: allocator.Limit{Cap: quota}, DeviceTotal: int64(meta.DeviceTotal)})
		}
	})
	b.Run("course", func(b *testing.B) {
		for b.Loop() {
			run.Under(run.Recorded(), quota, nil)
		}
	})
	b.Run("map", func(b *testing.B) {
		for b.Loop() {
			if _, err := run.Cases(run.Recorded(), nil); err != nil {
				b.Fatal(err)
			}
		}
	})
}
