package caching

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
)

// tape is a fuzz input, read byte by byte; behind its end it is zeros.
type tape struct{ data []byte }

func (t *tape) next() int {
	if len(t.data) == 0 {
		return 0
	}
	b := t.data[0]
	t.data = t.data[1:]
	return int(b)
}

// pick is one of several.
func pick[T any](t *tape, of ...T) T { return of[t.next()%len(of)] }

func (t *tape) settings() Settings {
	s := Settings{Expandable: pick(t, false, false, true), MaxSplit: pick[int64](t, 0, 0, 20<<20, 32<<20), GCThreshold: pick(t, 0, 0, 0.5, 0.9)}
	s.LargeSegment = pick[int64](t, 0, 0, 0, 32<<20)
	if t.next()%4 == 1 {
		s.Divisions = all(4)
	}
	return s
}

// record drives an allocator by a tape and returns the trace that a recording of
// it would be.
func (t *tape) record(set Settings) []Event {
	a := New(set, Limit{}, 0)
	a.place = newPlacer(LayoutDriver, nil)
	var events []Event
	a.observe = func(e Event) { events = append(events, e) }
	var live []int32
	for steps := 0; len(t.data) > 0 && steps < 60; steps++ {
		op, arg := t.next(), t.next()
		switch {
		case op%16 == 15:
			a.EmptyCache()
		case op%16 == 14:
			a.Complete(7)
		case op%2 == 1 && len(live) > 0:
			i := arg % len(live)
			if op%8 == 3 {
				a.RecordStream(live[i], 7)
			}
			a.Free(live[i])
			live = slices.Delete(live, i, i+1)
		default:
			size := []int64{1, 513, 4 << 10, 700 << 10, 1<<20 + 1, 3 << 20, 10 << 20, 21 << 20, 40 << 20}[arg%9] + int64(arg/9)*[]int64{1, 512, 2 << 20}[op%3]
			if id, ok := a.Malloc(size, int64(op/64%2*7)); ok {
				live = append(live, id)
			}
		}
	}
	return events
}

// FuzzReplay: a recorded program replays with its state whole under any setting
// and limit, and its sweep says of every edge what replays say at both its sides.
// One whose trace was altered ends in a result or a short error.
func FuzzReplay(f *testing.F) {
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 40, 0, 0, 0, 7, 0, 8, 1, 0, 0, 6, 0, 5, 3, 1, 0, 7})
	f.Add([]byte{2, 2, 2, 3, 1, 1, 1, 99, 2, 0, 64, 8, 0, 3, 3, 0, 14, 0, 15, 0, 0, 30, 1, 0, 0, 60})
	f.Add([]byte{1, 0, 0, 0, 0, 0, 1, 9, 1, 200, 0, 1, 0, 2, 1, 0, 1, 0, 0, 4})
	f.Fuzz(func(t *testing.T, data []byte) {
		in := &tape{data}
		set, recorded := in.settings(), Settings{Expandable: in.next()%4 == 1}
		o := ReplayOptions{Layout: Layout(in.next() % 4)}
		quota, device, alter := int64(1+in.next())<<20, in.next()%2 == 1, in.next()
		events := in.record(recorded)
		if len(events) == 0 {
			return
		}
		if alter >= 128 {
			altered(t, events, alter, set)
			return
		}
		p, err := Compile(events)
		if err != nil {
			t.Fatal(err)
		}
		if check := p.SelfCheck(recorded); check.Mismatches > 0 {
			t.Fatalf("self-check: %+v", check)
		}
		o.Limit = limitOf(quota, device)
		runChecked(t, p, set, o)
		so := SweepOptions{Settings: set, Recorded: recorded, Step: RoundLarge, MaxReplays: 2000}
		if device {
			so.Kind, so.Overhead = SweepDevice, 3<<20
		}
		sweepAgrees(t, p, so)
	})
}

// sweepAgrees holds a sweep to replays at both ends of every path of its map.
func sweepAgrees(t *testing.T, p *Program, o SweepOptions) {
	t.Helper()
	swept, err := p.Sweep(o)
	if err != nil {
		if !errors.Is(err, ErrTooManyReplays) {
			t.Fatal(err)
		}
		return
	}
	whole := (&sweeps{p: p, o: &o}).sweeper(LayoutDriver)
	over := whole.overhead()
	replayed := func(q int64) ReplayResult {
		if q <= over {
			return ReplayResult{OOM: true}
		}
		return p.Replay(o.Settings, whole.options(q-over))
	}
	for i, v := range swept.Map[:min(len(swept.Map), 20)] {
		ends := []int64{v.From}
		if v.To != math.MaxInt64 {
			ends = append(ends, v.To-o.Step)
		}
		if i > 0 && v.To != swept.Map[i-1].From {
			t.Errorf("a gap above %+v", v)
		}
		for _, q := range ends {
			if r := replayed(q); r.OOM == v.Pass || !r.OOM && (r.Retries != v.Retries || r.PeakReserved != v.PeakReserved) {
				t.Errorf("%+v: at %d the sweep has %+v, a replay %+v", o, q, v, r)
			}
		}
	}
	if q := swept.Boundary; q > 0 && (replayed(q).OOM || q > o.Step && !replayed(q-o.Step).OOM) {
		t.Errorf("%+v: %d is no boundary", o, q)
	}
	if q := swept.LowestPass; q > o.Step && (replayed(q).OOM || !replayed(q-o.Step).OOM) {
		t.Errorf("%+v: %d is not the lowest that passes", o, q)
	}
}

// altered reads a trace of which one event is another.
func altered(t *testing.T, events []Event, how int, set Settings) {
	t.Helper()
	e := &events[how*31%len(events)]
	switch how % 4 {
	case 0:
		e.Size += 512
	case 1:
		e.Addr ^= 1 << (how % 57)
	case 2:
		e.Action = Action(how % 11)
	case 3:
		e.Size = -e.Size
	}
	for _, recorded := range []Settings{{}, set} {
		swept, err := Sweep(events, SweepOptions{Recorded: recorded, Settings: set, MaxReplays: 200})
		if err != nil {
			if text := err.Error(); len(text) > 4000 || strings.Contains(text, "\n") {
				t.Errorf("%.300q", text)
			}
		} else if swept.SelfCheckMismatches == 0 && swept.Boundary < swept.LowestPass && !swept.AboveDevice {
			t.Errorf("%+v", swept)
		}
	}
}
