package family

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// memory is what a job allocates from.
type memory interface {
	Malloc(size, stream int64) (int32, bool)
	Free(block int32)
}

// jobWriter is a memory that writes down the job's program.
type jobWriter struct{ *caching.Builder }

func (w jobWriter) Malloc(size, _ int64) (int32, bool) { return w.Alloc(size), true }

// recordJob returns the recording of loopJob with one input.
func recordJob(length int, keepLast bool) Recording {
	w := jobWriter{caching.NewBuilder([]lane{{}}, nil, 0)}
	loopJob(w, []int{length}, keepLast)
	return Recording{SeqLen: length, Batch: 1, Events: eventsOf(w.Program())}
}

// loopJob drives an allocator as a small job would: weights, and for each length an
// input, a workspace that the first alone makes, scratch memory and a result. It stops
// at the first refusal.
func loopJob(a memory, lengths []int, keepLast bool) (passed bool) {
	passed = true
	alloc := func(n int) (id int32) {
		if passed {
			id, passed = a.Malloc(int64(n), 0)
		}
		return id
	}
	free := func(ids ...int32) {
		for _, id := range ids {
			if passed {
				a.Free(id)
			}
		}
	}
	alloc(100 << 20)
	staging := alloc(30 << 20)
	var last []int32
	for i, l := range lengths {
		input := alloc(8 * l)
		if i == 0 {
			free(staging)
			alloc(32 << 20)
		}
		for range 200 {
			free(alloc(512*l*l), alloc(3<<20), alloc(16*l*l*l))
		}
		result := alloc(700 * l * l)
		free(last...)
		if last = []int32{input, result}; !keepLast {
			free(last...)
			last = nil
		}
	}
	return passed
}

// TestSeriesIsTheJobsLoop: from recordings of single inputs, a series does what the job
// does with many, under every limit.
func TestSeriesIsTheJobsLoop(t *testing.T) {
	for _, endsWithResults := range []bool{false, true} {
		var recordings []Recording
		for _, l := range []int{100, 130, 170, 200, 250} {
			recordings = append(recordings, recordJob(l, endsWithResults))
		}
		f, err := BuildFamily(recordings)
		if err != nil {
			t.Fatal(err)
		}
		s, lengths, refused := f.Series(1, 0), []int{120, 290, 90, 300, 300, 211}, 0
		for i := range 120 {
			o := SeriesOptions{Settings: Settings{Expandable: i%3 == 0}, KeepLast: i%2 == 0,
				Limit: int64(500+6*i) << 20, Layout: caching.LayoutAscending}
			a := caching.New(o.Settings, caching.Limit{Cap: o.Limit}, 0)
			passed := loopJob(a, lengths, o.KeepLast)
			got, err := s.Replay(lengths, o)
			if want := a.Stats(); err != nil || got.OOM == passed || got.PeakReserved != want.ReservedPeak || got.Allocated != want.Allocated || got.Retries != want.Retries {
				t.Fatalf("%+v: %+v, %v; the job: %+v", o, got, err, want)
			}
			o.Raise = 2 << 20
			if got, _ = s.Replay(lengths, o); got.OOM || (got.Limit == o.Limit) != passed {
				t.Fatalf("%+v: raised to %d", o, got.Limit)
			}
			if !passed {
				refused++
			}
		}
		if refused == 0 || refused == 120 {
			t.Errorf("%d of 120 limits were refused: they miss the edge", refused)
		}
		if _, err := s.Replay([]int{120, 5000}, SeriesOptions{}); !errors.Is(err, ErrOutOfDomain) {
			t.Error(err)
		}
		stopped := SeriesOptions{Stop: func() bool { return true }}
		if _, err := s.Replay(lengths, stopped); !errors.Is(err, caching.ErrStopped) {
			t.Error(err)
		}
	}
}

// TestSeriesOfESMFold: one input is the family's own program, whichever length used
// its pass before, and many leave no more behind than one.
func TestSeriesOfESMFold(t *testing.T) {
	f, err := BuildFamily(record(t, "L300_B1_c64", "L384_B1_c64", "L512_B1_c64", "L640_B1_c64"))
	if err != nil {
		t.Fatal(err)
	}
	s := f.Series(1, 64)
	for _, l := range []int{512, 470, 330} {
		p, _ := f.At(l, 1, 64)
		want := p.Replay(Settings{}, ReplayOptions{})
		one, err := s.Replay([]int{l}, SeriesOptions{})
		many, _ := s.Replay([]int{l, 400, 600, l}, SeriesOptions{})
		if err != nil || one.PeakReserved != want.PeakReserved || one.PeakAllocated != want.PeakAllocated || many.Allocated != one.Allocated {
			t.Errorf("length %d: %+v, then %+v, %v; want %+v", l, one, many, err, want)
		}
	}
}

func TestSavedStatesChangeNoResult(t *testing.T) {
	lengths := []int{100, 130, 170, 200, 250}
	var recordings []Recording
	for _, l := range lengths {
		recordings = append(recordings, recordJob(l, true))
	}
	f, err := BuildFamily(recordings)
	if err != nil {
		t.Fatal(err)
	}
	used, random, resumed := f.Series(1, 0), rand.New(rand.NewPCG(3, 4)), 0
	for range 600 {
		inputs := make([]SeriesInput, 1+random.IntN(4))
		for i := range inputs {
			inputs[i] = SeriesInput{SeqLen: lengths[2+random.IntN(3)], Batch: 1}
		}
		o := SeriesOptions{Settings: Settings{Expandable: random.IntN(4) == 0}.WithTies(caching.AllTieRules),
			Limit: int64(400+random.IntN(400)) << 20,
			Raise: int64(random.IntN(2)) << 21, Keep: random.IntN(3), EmptyCache: random.IntN(4) == 0}
		one := o
		one.Settings = o.Settings.WithTies(caching.TiesByAddress)
		if _, done := used.findSaved(inputs, one); done > 0 {
			resumed++
		}
		got, errGot := used.ReplayInputs(inputs, o)
		want, errWant := f.Series(1, 0).ReplayInputs(inputs, o)
		if got != want || errGot != nil || errWant != nil {
			t.Fatalf("%v with %+v: %+v (%v), but from the start %+v (%v)", inputs, o, got, errGot, want, errWant)
		}
	}
	if resumed < 200 {
		t.Errorf("only %d replays were resumed", resumed)
	}
}
