package registry

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func nameNight(night int) proto.MatrixID { return proto.MatrixID(fmt.Sprint("night-", night)) }

// sweepNights measures one cell once for each boundary.
func sweepNights(t *testing.T, boundaries []proto.Bytes) *log {
	l := newLog(t)
	for night, boundary := range boundaries {
		add := remeasure(string(nameNight(night)), 64)
		add.AddSweep.MergeEqual = true
		l.apply(add)
		l.measure(64, boundary)
	}
	return l
}

func TestEqualResultsAreStoredOnceAndEverySweepKeepsItsBoundary(t *testing.T) {
	low := slices.Repeat([]proto.Bytes{100}, 20)
	high := slices.Repeat([]proto.Bytes{200}, 40)
	boundaries := slices.Concat(low, []proto.Bytes{150}, low, high)
	l := sweepNights(t, boundaries)
	for night, boundary := range boundaries {
		l.wantReport(nameNight(night), SweepSettled, boundary)
	}
	var stored []proto.Bytes
	for _, earlier := range l.View().Records.Get(keyOf(64)).Earlier {
		stored = append(stored, earlier.Settled.Boundary.Boundary)
	}
	want := slices.Concat([]proto.Bytes{100, 100, 150, 100, 100, 200}, high[:HistoryLimit])
	if !slices.Equal(stored, want) {
		t.Errorf("stored %v, want %v", stored, want)
	}
	if err := l.View().Whole(); err != nil {
		t.Error(err)
	}
}

func TestSweepsThatShareAResultCanBeRemovedInAnyOrder(t *testing.T) {
	boundaries := slices.Concat(slices.Repeat([]proto.Bytes{100}, 10), slices.Repeat([]proto.Bytes{200}, 20))
	l := sweepNights(t, boundaries)
	l.retract(Retract{Sweeps: []proto.MatrixID{nameNight(0)}, KeepResults: true})
	for night := len(boundaries) - 1; night > 1; night-- {
		l.retract(Retract{Sweeps: []proto.MatrixID{nameNight(night)}, KeepResults: true})
		if got := l.inForce(64); got != boundaries[night-1] {
			t.Fatalf("without night %d the boundary is %d, want %d", night, got, boundaries[night-1])
		}
	}
}
