package memorymodel

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

func TestACachedPredictionCountsTheSameWork(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	m.Digest = "named"
	r := Replayer{Answers: new(replay.Answers)}
	cell := proto.Cell{SeqLen: 350, Batch: 1, QuotaKind: proto.QuotaAllocator}
	var work [2]int64
	for i := range work {
		if _, err := r.Predict(m, replay.Question{Cell: cell, Step: proto.DefaultStep, Work: &work[i]}); err != nil {
			t.Fatal(err)
		}
	}
	if work[0] == 0 || work[1] != work[0] || r.Answers.Made() != 1 {
		t.Errorf("the work was %v in %d searches, want the same twice from one search", work, r.Answers.Made())
	}
}

func TestPeaksAreReplayedOnce(t *testing.T) {
	m, _ := mustBuild(t, perToken.grid([]int{100, 200, 300, 400, 500}, 1))
	m.Digest = "named"
	r := Replayer{Answers: new(replay.Answers)}
	cell := proto.Cell{SeqLen: 350, Batch: 1, QuotaKind: proto.QuotaAllocator}
	want, err := r.Predict(m, replay.Question{Cell: cell, Step: proto.DefaultStep})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		got, err := r.PredictPeaks(m, SizeOf(cell), allocator.Settings{})
		if err != nil || got.PeakAllocated != want.PeakAllocated || got.PeakReserved != want.PeakReserved {
			t.Errorf("got %+v (%v), want the peaks of %+v", got, err, want)
		}
	}
	if made := r.Answers.Made(); made != 2 {
		t.Errorf("%d answers were made, want one for the search and one for the peaks", made)
	}
}
