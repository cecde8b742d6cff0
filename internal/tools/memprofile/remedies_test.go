package memprofile

import (
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestBatchMatters(t *testing.T) {
	rec, err := trace.Open("testdata/train-same.pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	a, last := newAnalysis(rec), map[phase]int{}
	for i := range rec.Events {
		last[a.phaseAt(i)] = i
	}
	for p, want := range map[phase]bool{loading: false, forward: true} {
		if profile := AtRefusal(rec, last[p]); profile.BatchMatters() != want {
			t.Errorf("out of memory in phase %d with %v: want %t", p, profile.Kinds, want)
		}
	}
}
