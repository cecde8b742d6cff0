package replay

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestKey: a driver is no part of what an answer depends on; settings, kind of
// quota and grid are.
func TestKey(t *testing.T) {
	of := Source{Digest: "d", SeqLen: 128, Batch: 1}
	cell := proto.Cell{Driver: "1", SeqLen: 128, Batch: 1, QuotaKind: proto.QuotaAllocator}
	key := func(change func(*Question)) Key {
		q := Question{Cell: cell, Overhead: proto.GiB, Step: proto.DefaultStep}
		change(&q)
		k, ok := q.Key(of)
		if !ok {
			t.Fatal("the settings are not known")
		}
		return k
	}
	first := key(func(*Question) {})
	same := map[string]func(*Question){
		"driver":                                 func(q *Question) { q.Cell.Driver = "2" },
		"a variable of no moment":                func(q *Question) { q.Cell.Env = map[string]string{"HOME": "/"} },
		"overhead that the quota does not count": func(q *Question) { q.Overhead = 0 },
	}
	for name, change := range same {
		if key(change) != first {
			t.Errorf("%s: another key", name)
		}
	}
	others := map[string]func(*Question){
		"settings": func(q *Question) {
			q.Cell.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}
		},
		"kind":              func(q *Question) { q.Cell.QuotaKind = proto.QuotaProcess },
		"grid":              func(q *Question) { q.Step = proto.MiB },
		"recorded settings": func(q *Question) { q.Recorded.Expandable = true },
	}
	for name, change := range others {
		if key(change) == first {
			t.Errorf("%s: the same key", name)
		}
	}
	if _, ok := (Question{Cell: proto.Cell{Env: map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "foo:1"}}}).Key(of); ok {
		t.Error("settings that no model knows have a key")
	}
}

// TestAnswersAreBounded: by number and by fail bands, the oldest first.
func TestAnswersAreBounded(t *testing.T) {
	var a Answers
	key := func(n int) Key { return Key{Source: Source{SeqLen: n}} }
	for n := range maxAnswers + 1 {
		a.Keep(key(n), proto.Prediction{Trace: "t"})
	}
	if _, ok := a.Known(key(0)); ok {
		t.Error("the oldest is still there")
	}
	if p, ok := a.Known(key(1)); !ok || p.Trace != "t" {
		t.Errorf("the second is %+v, %t", p, ok)
	}
	a.Keep(key(-1), proto.Prediction{Boundary: proto.Boundary{FailBands: make([]proto.Band, maxBands)}})
	a.Keep(key(-2), proto.Prediction{Boundary: proto.Boundary{FailBands: make([]proto.Band, 1)}})
	if kept, bands := a.known.Size(); kept != 1 || bands != 1 {
		t.Errorf("%d are kept with %d bands", kept, bands)
	}
	if made := a.Made(); made != maxAnswers+3 {
		t.Errorf("%d made", made)
	}
}
