package caching

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// rig drives an allocator and keeps its trace.
type rig struct {
	*Allocator
	events []Event
}

func newRig(set Settings) *rig {
	t := &rig{Allocator: New(set, Limit{}, 0)}
	t.observe = func(e Event) { t.events = append(t.events, e) }
	return t
}

func (t *rig) take(mib int64, pool PoolID) int32 { return t.malloc(mib<<20, t.lane(Lane{Pool: pool})) }

func (t *rig) use(mib int64, pool PoolID) { t.Free(t.take(mib, pool)) }

func TestPrivatePoolRules(t *testing.T) {
	for _, c := range []struct {
		name string
		run  func(*rig)
		set  Settings
		mib  int64
	}{
		{"without pools a flush makes room", func(r *rig) { r.use(40, 0); r.use(60, 0) }, Settings{}, 60},
		{"a capture does not flush", func(r *rig) { r.use(40, 0); r.use(60, 1) }, Settings{}, 100},
		{"so torch empties the cache first", func(r *rig) { r.use(40, 0); r.EmptyCache(); r.use(60, 1) }, Settings{}, 60},
		{"a flush leaves the pool alone", func(r *rig) { r.use(60, 1); r.use(40, 0) }, Settings{}, 100},
		{"its pages too", func(r *rig) { r.use(60, 1); r.use(40, 0) }, Settings{Expandable: true}, 100},
		{"so does garbage collection", func(r *rig) { r.use(60, 1); r.use(40, 0) }, Settings{GCThreshold: 0.1}, 100},
		{"graphs that share a pool share blocks", func(r *rig) { r.use(60, 1); r.use(40, 1) }, Settings{}, 60},
		{"the smaller graph first costs both", func(r *rig) { r.use(40, 1); r.use(60, 1) }, Settings{}, 100},
		{"oversize blocks of the pool itself do go", func(r *rig) { r.use(100, 1); r.use(60, 1) }, Settings{MaxSplit: 32 << 20}, 100},
		{"two pools share nothing", func(r *rig) { r.use(60, 1); r.use(40, -1) }, Settings{}, 100},
		{"a deleted graph's pool goes", func(r *rig) { r.use(60, 1); r.releasePool(0); r.use(40, 0) }, Settings{}, 60},
	} {
		r := newRig(Settings{})
		c.run(r)
		if s, err := Sweep(r.events, SweepOptions{Settings: c.set}); err != nil || s.Boundary != c.mib<<20 {
			t.Errorf("%s: boundary %d MiB, want %d; %v", c.name, s.Boundary>>20, c.mib, err)
		}
	}
}

func TestAMemPoolIsRetriedFromTorch213On(t *testing.T) {
	const side = 7
	for _, c := range []struct {
		name, torch string
		cached, in  Lane
		mib         int64
	}{
		{"a MemPool", "2.13", Lane{}, Lane{Pool: -1}, 60},
		{"an older torch", "2.11", Lane{}, Lane{Pool: -1}, 100},
		{"an unknown torch", "", Lane{}, Lane{Pool: -1}, 100},
		{"a graph with a pool handle", "2.16", Lane{}, Lane{Handle: side, Pool: -1}, 100},
		{"the pool's own cache stays", "2.16", Lane{Pool: -1}, Lane{Pool: -1}, 100},
	} {
		r := newRig(Settings{})
		r.Free(r.malloc(40<<20, r.lane(c.cached)))
		r.malloc(60<<20, r.lane(c.in))

		s, err := Sweep(r.events, SweepOptions{Settings: Settings{}.WithTies(TieRulesOf(c.torch))})
		if err != nil || s.Boundary != c.mib<<20 {
			t.Errorf("%s: boundary %d MiB, want %d; %v", c.name, s.Boundary>>20, c.mib, err)
		}
	}
}

// TestSweepOfPoolsIsEveryReplay: the map of a random program with pools says of each
// quota what a replay under it does.
func TestSweepOfPoolsIsEveryReplay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRig(Settings{})
		live := []int32{r.take(1, 0)}
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 299), 5, 40).Draw(t, "steps") {
			switch {
			case n < 150:
				live = append(live, r.take(int64(1+n/3), PoolID(n%3)))
			case n >= 290:
				r.releasePool(r.lane(Lane{Pool: 1}))
			case len(live) > 0:
				i := n % len(live)
				r.Free(live[i])
				live = slices.Delete(live, i, i+1)
			}
		}
		set := rapid.SampledFrom([]Settings{{}, {Expandable: true}, {GCThreshold: 0.6}, {MaxSplit: 32 << 20}, {NoRetry: true}}).Draw(t, "settings")
		set = set.WithTies(TieRulesOf(rapid.SampledFrom([]string{"2.11", "2.16"}).Draw(t, "torch")))
		p, err := Compile(r.events)
		if err != nil {
			t.Fatal(err)
		}
		s, err := p.Sweep(SweepOptions{Settings: set})
		if err != nil || s.SelfCheckMismatches > 0 {
			t.Fatalf("%+v, %v", s, err)
		}
		for q := s.NoRetry; q > 0; q -= 2 << 20 {
			if at, _ := s.At(q); at.Pass == p.Replay(set, ReplayOptions{Limit: Limit{Cap: q}}).OOM {
				t.Fatalf("at %d MiB the map has %+v", q>>20, at)
			}
		}
	})
}

// captured warms up, captures, runs beside the graph, deletes it and runs again.
func captured(mib int64) []Event {
	r := newRig(Settings{})
	r.use(2*mib, 0)
	r.EmptyCache()
	r.use(2*mib, 1)
	r.use(mib, 0)
	r.releasePool(1)
	r.use(2*mib, 0)
	return r.events
}

func TestProbeKeepsTheFlushBeforeACapture(t *testing.T) {
	run, err := ReadCapped(captured(60))
	if err != nil {
		t.Fatal(err)
	}
	if s, err := run.Program.Sweep(SweepOptions{}); err != nil || s.Boundary != 180<<20 {
		t.Errorf("boundary %d MiB, want 180; %v", s.Boundary>>20, err)
	}
}

func TestMarkPools(t *testing.T) {
	const at, page = 1 << 40, 20 << 20
	want := []Event{
		{Action: SegmentAlloc, Addr: at, Size: page}, // an earlier segment in the same place
		{Action: SegmentFree, Addr: at, Size: page},
		{Action: SegmentMap, Addr: at, Size: page, Pool: 3},
		{Action: Alloc, Addr: at + 2*page, Size: 8},
		{Action: SegmentMap, Addr: at + page, Size: page, Pool: 3},
		{Action: Alloc, Addr: at + page, Size: page, Pool: 3},
		{Action: OOM, Size: page, Pool: 3},
		{Action: OOM, Addr: at, Size: page, Stream: 7},
	}
	got := slices.Clone(want)
	for i := range got {
		got[i].Pool = 0
	}
	if MarkPools(got, []PrivateSegment{{at, 2 * page, 3}}); !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}
