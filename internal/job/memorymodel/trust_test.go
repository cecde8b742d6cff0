package memorymodel

import (
	"errors"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// perToken needs 300 MiB, and 2 MiB for each token.
var perToken = toy(func(alloc func(int) func(), length, batch int) { alloc(length * batch << 21)() })

func TestAModelIsTrustedWithinItsTolerance(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	// At length 350 the model says 1000 MiB. That may be 0.5 % too low or 3 % too high.
	for measured, want := range map[proto.Bytes]bool{970: false, 972: true, 1004: true, 1006: false} {
		seen := []Seen{{SeqLen: 350, Batch: 1, Boundary: measured * proto.MiB}}
		if got := (Replayer{}).Trusts(m, proto.Cell{}, seen); got != want {
			t.Errorf("measured %d MiB: trusted is %v", measured, got)
		}
	}
	for measured, want := range map[proto.Bytes]bool{700: true, 1006: false} {
		seen := []Seen{{SeqLen: 350, Batch: 1, Boundary: measured * proto.MiB, AtLeast: true}}
		if got := (Replayer{}).Trusts(m, proto.Cell{}, seen); got != want {
			t.Errorf("an adaptive cell got by with %d MiB: trusted is %v", measured, got)
		}
	}
	// Of many sizes, the smallest and the largest are always compared, in whatever order they come.
	for _, wrong := range []int{100, 490} {
		var seen []Seen
		for i := range 40 {
			length := 100 + (i*7+3)%40*10
			seen = append(seen, Seen{SeqLen: length, Batch: 1, Boundary: proto.Bytes(300+2*length) * proto.MiB})
			if length == wrong {
				seen[i].Boundary *= 2
			}
		}
		if (Replayer{}).Trusts(m, proto.Cell{}, seen) {
			t.Errorf("a miss at length %d goes unnoticed", wrong)
		}
	}
}

func TestPassesNeedsEveryCapToHold(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	at := Size{SeqLen: 350, Batch: 1}
	for _, certainty := range []Certainty{LikeliestScenario, EveryScenario, AnyScenario} {
		for lowest, want := range map[proto.Bytes]bool{998: false, 1000: true} {
			if got, err := m.Passes(at, []proto.Bytes{lowest * proto.MiB, 2000 * proto.MiB}, certainty, allocator.SweepOptions{}); got != want || err != nil {
				t.Errorf("certainty %d from %d MiB: %v, %v", certainty, lowest, got, err)
			}
		}
	}
	if _, err := m.Passes(at, nil, EveryScenario, allocator.SweepOptions{Stop: func() bool { return true }}); !errors.Is(err, allocator.ErrStopped) || m.Events(at, true) == 0 {
		t.Errorf("when stopped: %v; %d events", err, m.Events(at, true))
	}
}

func TestOnlyNamedProgramsAreCached(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	for digest, want := range map[proto.Digest]int{"": 2, "named": 1} {
		r, reads := Replayer{Answers: new(replay.Answers)}, 0
		for range 2 {
			_, err := r.PredictProgram(replay.Source{Digest: digest}, replay.Question{Cell: proto.Cell{QuotaKind: proto.QuotaAllocator}, Step: proto.DefaultStep}, func() (*allocator.Program, error) {
				reads++
				return m.Family.At(350, 1, 0)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if reads != want {
			t.Errorf("the program %q was read %d times", digest, reads)
		}
	}
}

func TestAnExactModelLeavesOutRunsThatBreakThePattern(t *testing.T) {
	for _, c := range []struct {
		runs, odd, alsoOdd int
		builds, needMore   bool
	}{
		{0, 0, 0, false, true}, {5, 0, 0, true, false}, {5, 100, 0, false, true}, {5, 300, 0, false, true}, {6, 600, 0, false, false},
		{6, 100, 0, true, false}, {7, 100, 200, true, false}, {6, 200, 0, true, false}, {6, 500, 0, true, false}, {7, 300, 400, false, false},
	} {
		oddly := toy(func(alloc func(int) func(), length, _ int) {
			if alloc(length * length * length); length == c.odd || length == c.alsoOdd {
				alloc(512)
			}
		})
		_, needMore, err := BuildExact(oddly.grid([]int{100, 200, 300, 400, 500, 600, 700}[:c.runs], 1), nil)
		if needMore != c.needMore || (err == nil) != c.builds {
			t.Errorf("%+v: needs more: %v; %v", c, needMore, err)
		}
	}
}

func TestSizeNamesOnlyWhatTheJobHas(t *testing.T) {
	for size, want := range map[Size]string{{NoLength, 4, 0}: "batch 4", {9, 1, 0}: "length 9", {9, 2, 64}: "length 9, batch 2 in chunks of 64"} {
		if size.String() != want {
			t.Errorf("%#v is %q", size, size)
		}
	}
}

func TestPredictionOfAModelAlwaysDependsOnAddresses(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	p, err := Replayer{}.Predict(m, replay.Question{Cell: proto.Cell{SeqLen: 350, Batch: 1, QuotaKind: proto.QuotaAllocator}, Step: proto.DefaultStep})
	if err != nil || p.Boundary.Boundary != 1000*proto.MiB || !p.LayoutSensitive || p.RefusedPeak == 0 {
		t.Errorf("%+v, %v", p, err)
	}
}
