package caching

import (
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// plain is a program without its stretches, which every replay executes whole.
func plain(p *Program) *Program {
	q := *p
	q.repeated = nil
	return &q
}

// drawLoop returns a trace that repeats a body of balanced allocations and
// frees, some of which live from turn to turn, between a random start and end.
func drawLoop(t *rapid.T) []Event {
	var events []Event
	next := uint64(512)
	alloc := func(size int64) uint64 {
		events = append(events, Event{Action: Alloc, Addr: next, Size: size})
		next += 512
		return next - 512
	}
	release := func(addr uint64) {
		events = append(events, Event{Action: FreeRequested, Addr: addr}, Event{Action: FreeCompleted, Addr: addr})
	}
	size := rapid.SampledFrom([]int64{512, 100 << 10, 700 << 10, 1<<20 + 1, 2 << 20, 3 << 20, 9 << 20, 15 << 20, 32 << 20})
	carried := make([]uint64, rapid.IntRange(0, 4).Draw(t, "carried"))
	sizes := make([]int64, len(carried))
	for i := range carried {
		sizes[i] = size.Draw(t, "carried size")
		carried[i] = alloc(sizes[i])
	}
	for range rapid.IntRange(0, 6).Draw(t, "before") {
		if addr := alloc(size.Draw(t, "size")); rapid.Bool().Draw(t, "kept") {
			release(addr)
		}
	}
	type step struct{ size, which int64 } // size 0 frees
	var body []step
	for range rapid.IntRange(10, 30).Draw(t, "body") {
		body = append(body, step{size: size.Draw(t, "size") * int64(rapid.IntRange(0, 1).Draw(t, "alloc")), which: int64(rapid.IntRange(0, 9).Draw(t, "which"))})
	}
	for range rapid.IntRange(5, 60).Draw(t, "turns") {
		var live []uint64
		for _, s := range body {
			switch i := int(s.which); {
			case s.size > 0:
				live = append(live, alloc(s.size))
			case len(live) > 0:
				i %= len(live)
				release(live[i])
				live = append(live[:i], live[i+1:]...)
			case len(carried) > 0:
				i %= len(carried)
				fresh := alloc(sizes[i])
				release(carried[i])
				carried[i] = fresh
			}
		}
		for _, addr := range live {
			release(addr)
		}
	}
	for range rapid.IntRange(0, 6).Draw(t, "after") {
		alloc(size.Draw(t, "size"))
	}
	return events
}

// describeByAge returns a replay's whole state without addresses: every block with its
// neighbours, oldest first, and the block of each slot.
func describeByAge(r *replay) (state [][4]int64) {
	var ids []int32
	for id := range r.a.blocks {
		if r.a.blocks[id].state != vacant {
			ids = append(ids, int32(id))
		}
	}
	slices.SortFunc(ids, r.a.compareAges)
	rank := func(id int32) int64 { return int64(slices.Index(ids, id)) }
	for _, id := range ids {
		b := r.a.blocks[id]
		state = append(state, [4]int64{b.size, int64(b.state), rank(b.prev), rank(b.next)})
	}
	for _, id := range r.live {
		state = append(state, [4]int64{rank(id)})
	}
	return state
}

// Under torch 2.12 each of these segments serves one turn, so no address comes back in time.
func TestSegmentsThatTakeTurnsAreACycle(t *testing.T) {
	const segments, turns = 40, 2000
	var events []Event
	release := func(addr uint64) {
		events = append(events, Event{Action: FreeRequested, Addr: addr}, Event{Action: FreeCompleted, Addr: addr})
	}
	for i := range uint64(segments) {
		events = append(events, Event{Action: Alloc, Addr: (i + 1) << 30, Size: 64 << 20})
	}
	for i := range uint64(segments) {
		release((i + 1) << 30)
	}
	for range turns {
		events = append(events, Event{Action: Alloc, Addr: 1 << 30, Size: 32 << 20})
		release(1 << 30)
	}
	p, err := Compile(events)
	if err != nil {
		t.Fatal(err)
	}
	r := p.start(Settings{Ties: TiesByBlockAge}, ReplayOptions{})
	if r.run(len(p.ops)); r.steps > len(p.ops)/10 {
		t.Errorf("%d of %d ops were executed", r.steps, len(p.ops))
	}
}

// TestStretchesChangeNothing: leaving turns out gives the result and the state
// that executing them gives.
func TestStretchesChangeNothing(t *testing.T) {
	found := 0
	rapid.Check(t, func(t *rapid.T) {
		p, err := Compile(drawLoop(t))
		if err != nil {
			t.Fatal(err)
		}
		found += len(p.repeated)
		set := drawSettings(t)
		top := p.Replay(set, ReplayOptions{}).PeakReserved
		for k := range 6 {
			var o ReplayOptions
			if k > 0 {
				o.Limit.Cap = top * int64(100-5*k) / 100
			}
			fast, slow := p.start(set, o), plain(p).start(set, o)
			fast.run(len(p.ops))
			slow.run(len(p.ops))
			if fast.result() != slow.result() || fast.at != slow.at {
				t.Fatalf("cap %d: with stretches %+v, without %+v", o.Limit.Cap, fast.result(), slow.result())
			}
			if fast.a.stats != slow.a.stats || fast.a.gate != slow.a.gate {
				t.Fatalf("got %+v %+v, want %+v %+v", fast.a.stats, fast.a.gate, slow.a.stats, slow.a.gate)
			}
			checkInvariants(t, fast.a)
			// Where addresses decide nothing, whole segments may have swapped their roles.
			addressesCount := set.Ties != TiesByBlockAge || set.Expandable
			if !addressesCount && !reflect.DeepEqual(describeByAge(fast), describeByAge(slow)) {
				t.Fatalf("with stretches %v, without %v", describeByAge(fast), describeByAge(slow))
			}
			for slot, id := range slow.live {
				x, y := fast.a.blocks[fast.live[slot]], slow.a.blocks[id]
				if y.state == used && (addressesCount && x.addr != y.addr || x.size != y.size || x.state != used) {
					t.Fatalf("slot %d: %+v with stretches, %+v without", slot, x, y)
				}
			}
		}
	})
	if found == 0 {
		t.Error("no program had a stretch")
	}
}

// TestStretchesOfRealTraces: the long loops of ESMFold are found, and leaving
// turns out changes no result, with and without a cap.
func TestStretchesOfRealTraces(t *testing.T) {
	paths, err := filepath.Glob(traceDir + "/*.parquet")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		p := compileFile(t, path)
		length := 0
		for i := range p.repeated {
			length += p.repeated[i].period * p.repeated[i].turns
		}
		if length < len(p.ops)/3 {
			t.Errorf("%s: %d of %d ops lie in stretches", path, length, len(p.ops))
		}
		for _, set := range []Settings{
			{}, {Expandable: true}, {MaxSplit: 128 << 20}, {GCThreshold: 0.8}, {Ties: TiesByBlockAge},
			{Expandable: true, MaxSplit: 128 << 20},
		} {
			top := min(p.Replay(set, ReplayOptions{}).PeakReserved, p.peakLive(&set)*5/4)
			for k := range int64(4) {
				o := ReplayOptions{Limit: Limit{Cap: top * (100 - 4*k) / 100}}
				if fast, slow := p.Replay(set, o), plain(p).Replay(set, o); fast != slow {
					t.Errorf("%s: %+v cap %d: with stretches %+v, without %+v", path, set, o.Limit.Cap, fast, slow)
				}
			}
		}
	}
}

// runsOf skips ops, and finds what a look at every op finds.
func TestRunsOfMissesNoStretch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		period := rapid.IntRange(1, 200).Draw(t, "period")
		shortest := max(leastTurns*period, leastLength)
		var ops []op
		for part, length := range rapid.SliceOfN(rapid.OneOf(rapid.IntRange(1, 2000), rapid.IntRange(shortest-1, shortest+1)), 1, 8).Draw(t, "lengths") {
			for i := range length {
				ops = append(ops, op{size: int64(part), slot: int32(i % period)})
			}
		}
		from, to := rapid.IntRange(0, len(ops)).Draw(t, "from"), len(ops)-rapid.IntRange(1, len(ops)).Draw(t, "behind")
		var want []stretch
		for i := from; i+period <= to; i++ {
			start := i
			for i+period < len(ops) && ops[i].repeats(&ops[i+period]) {
				i++
			}
			if turns := (i-start)/period + 1; turns*period >= shortest {
				want = append(want, stretch{start: start, period: period, turns: turns})
			}
		}
		if got := runsOf(ops, from, to, period); !reflect.DeepEqual(got, want) {
			t.Fatalf("found %v, want %v", got, want)
		}
	})
}
